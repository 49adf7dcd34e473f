import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import tlc2.value.impl.*;
import util.UniqueString;

/**
 * Gives TLC the traces that the variable TRACES names, one path in each line.
 *
 * <p>A trace has a title, the value of `cluster`, and then rows. Their columns are separated by tabs:
 * step, node, action, argument, the engine's state or nothing, and any number of sent messages. Values
 * are written in TLA+. The network loses a message after the last row that mentions it.
 */
public final class TraceFile {
  private static final String[] paths = System.getenv("TRACES").split("\n");
  private static final TraceFile[] files = new TraceFile[paths.length];

  private final List<String> lines;
  private final Value header;
  private final Map<String, Integer> lastMentions = new HashMap<>();

  private TraceFile(String path) throws IOException {
    lines = Files.readAllLines(Path.of(path));
    if (lines.size() < 3) throw new IOException(path + " has no rows");
    header = record(
        List.of("cluster", "rows"), List.of(parse(lines.get(1)), IntValue.gen(lines.size() - 2)));
    for (int line = 2; line < lines.size(); line++) {
      for (String message : messages(lines.get(line))) lastMentions.put(message, line);
      if (line > 2 && lacksState(lines.get(line - 1), lines.get(line))) {
        throw new IOException(path + ": line " + line + " ends a step without the engine's state");
      }
    }
  }

  /** Whether a step ends with this row, and nothing would be compared. Only a disk's steps may. */
  private static boolean lacksState(String row, String next) {
    String[] columns = row.split("\t", -1);
    return columns[4].isEmpty() && !next.startsWith(columns[0] + "\t")
        && !List.of("Flush", "LoseDisk").contains(columns[2]);
  }

  public static Value RunCount() {
    return IntValue.gen(paths.length);
  }

  public static Value Header(IntValue run) throws IOException {
    return file(run).header;
  }

  public static Value Row(IntValue run, IntValue number) throws IOException {
    TraceFile file = file(run);
    int line = number.val + 1;
    List<String> columns = List.of(file.lines.get(line).split("\t", -1));
    List<String> lost = messages(file.lines.get(line));
    lost.removeIf(message -> file.lastMentions.get(message) > line);
    return record(
        List.of("step", "node", "action", "argument", "states", "sent", "lost"),
        List.of(
            parse(columns.get(0)), parse(columns.get(1)), new StringValue(columns.get(2)),
            parse(columns.get(3)), set(columns.subList(4, 5)), set(columns.subList(5, columns.size())),
            set(lost)));
  }

  public static Value Report(IntValue run, StringValue verdict, Value detail) throws IOException {
    System.out.println(String.join(
        "\t", "verdict", paths[run.val - 1], file(run).lines.get(0), verdict.val.toString(),
        detail.toString()));
    return BoolValue.ValTrue;
  }

  private static TraceFile file(IntValue run) throws IOException {
    if (files[run.val - 1] == null) files[run.val - 1] = new TraceFile(paths[run.val - 1]);
    return files[run.val - 1];
  }

  /** The messages in a row: the records that begin with a type. */
  private static List<String> messages(String row) {
    List<String> found = new ArrayList<>();
    for (int start = row.indexOf("[type"); start >= 0; start = row.indexOf("[type", start + 1)) {
      int end = start + 1;
      for (int depth = 1; depth > 0; end++) {
        if (row.charAt(end) == '[') depth++;
        if (row.charAt(end) == ']') depth--;
      }
      found.add(row.substring(start, end));
    }
    return found;
  }

  private static Value set(List<String> texts) {
    return parse("{" + String.join(", ", texts) + "}");
  }

  private static Value record(List<String> names, List<Value> values) {
    return new RecordValue(
        names.stream().map(UniqueString::uniqueStringOf).toArray(UniqueString[]::new),
        values.toArray(new Value[0]), false);
  }

  private static Value parse(String text) {
    Parser parser = new Parser(text);
    Value value = parser.value();
    if (parser.offset < text.length()) throw new IllegalArgumentException("not one value: " + text);
    return value;
  }

  /** Reads numbers, Booleans, strings, sequences, sets and records. */
  private static final class Parser {
    final String text;
    int offset = 0;

    Parser(String text) {
      this.text = text;
    }

    Value value() {
      if (skip("TRUE")) return BoolValue.ValTrue;
      if (skip("FALSE")) return BoolValue.ValFalse;
      if (skip("\"")) return new StringValue(upTo("\""));
      if (skip("<<")) return new TupleValue(values(">>"));
      if (skip("{")) return new SetEnumValue(values("}"), false);
      if (skip("[")) {
        List<String> names = new ArrayList<>();
        List<Value> values = new ArrayList<>();
        for (; !skip("]"); skip(", ")) {
          names.add(upTo(" |-> "));
          values.add(value());
        }
        return record(names, values);
      }
      int start = offset;
      while (offset < text.length() && Character.isDigit(text.charAt(offset))) offset++;
      return IntValue.gen(Integer.parseInt(text, start, offset, 10));
    }

    Value[] values(String end) {
      List<Value> values = new ArrayList<>();
      for (; !skip(end); skip(", ")) values.add(value());
      return values.toArray(new Value[0]);
    }

    String upTo(String end) {
      String word = text.substring(offset, text.indexOf(end, offset));
      offset += word.length() + end.length();
      return word;
    }

    boolean skip(String word) {
      if (!text.startsWith(word, offset)) return false;
      offset += word.length();
      return true;
    }
  }
}
