#if SQLite
package import Raft
import RaftCluster
import RaftService

/// Lets a server see the type of an application's property `migrations`; a ``SQLiteApplication`` conforms by itself.
///
/// A property of another type than ``SQLiteMigrations`` fulfils no requirement of the application, and Swift cannot list
/// static properties. But the compiler infers an associated type from it. It must not become the witness, since a private
/// one would then be an error, and `@_implements` prevents that. So the property is never read, and its type is all
/// that the library learns.
@_documentation(visibility: internal)
public protocol MigrationsDeclaration {
  /// The type of the property.
  associatedtype DeclaredMigrations = SQLiteMigrations

  /// It is hidden, so that the name keeps its meaning in the application's code.
  @_spi(Inference) @_disfavoredOverload
  static var migrations: DeclaredMigrations { get }
}

extension MigrationsDeclaration {
  /// Fulfils the hidden requirement, which nothing reads.
  @_documentation(visibility: internal)
  @_implements(MigrationsDeclaration,migrations)
  public static var unreadMigrations: DeclaredMigrations {
    fatalError("only the type of this property has a meaning")
  }
}

extension SQLiteMachine: CheckedMachine {
  package static func reportIneffectiveDeclarations(to logger: NodeLogger) {
    (Command.self as? any CheckedMachine.Type)?.reportIneffectiveDeclarations(to: logger)
  }
}

extension ConvertingMachine: CheckedMachine {
  package static func reportIneffectiveDeclarations(to logger: NodeLogger) {
    SQLiteMachine<Command>.reportIneffectiveDeclarations(to: logger)
  }
}

extension AnyOperation: CheckedMachine where Application: SQLiteApplication {
  /// It is only a warning, since a program may run such steps by itself.
  package static func reportIneffectiveDeclarations(to logger: NodeLogger) {
    let migrations: SQLiteMigrations = Application.migrations
    guard Application.DeclaredMigrations.self != SQLiteMigrations.self, migrations.steps.isEmpty
    else { return }
    logger.log(
      .warning, "migrations are ignored",
      [
        "property": "\(Application.self).migrations", "type": Application.DeclaredMigrations.self,
        "remedy":
          "declare 'static let migrations: SQLiteMigrations'; if the program runs these steps itself, rename the property",
      ])
  }
}
#endif
