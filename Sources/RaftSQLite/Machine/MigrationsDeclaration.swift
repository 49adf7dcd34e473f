#if SQLite
package import Raft
import RaftCluster
import RaftService

/// Lets a server detect a `migrations` property that was declared with the wrong type.
///
/// Every ``SQLiteApplication`` conforms automatically. If its `migrations` is not a
/// ``SQLiteMigrations``, the property fulfils no requirement, and the application silently gets the
/// empty default. Swift cannot list static properties, but the compiler infers this protocol's
/// associated type from the property, and the server warns about that type.
///
/// The property must not become the witness of the requirement here, since a private one would then
/// be an error. `@_implements` prevents that. So the property is never read, and the library learns
/// only its type.
@_documentation(visibility: internal)
public protocol MigrationsDeclaration {
  /// The type of the property.
  associatedtype DeclaredMigrations = SQLiteMigrations

  /// A hidden requirement, from which the compiler infers the associated type.
  ///
  /// Hiding it lets the name `migrations` keep its meaning in the application's code.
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
  /// Warns if the application's `migrations` has the wrong type, and is therefore ignored.
  ///
  /// It is not an error, since a program may run those steps itself.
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
