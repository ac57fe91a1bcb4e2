package ringlock;

import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Writes and reads the flat JSON objects of the lock API. The JDK has no JSON library. */
final class Json {
  private static final Pattern TOKEN =
      Pattern.compile("\"((?:[^\"\\\\]++|\\\\.)*+)\"|[{}\\[\\]]|[-+.\\w]+");
  private static final Pattern ESCAPE = Pattern.compile("\\\\(u\\p{XDigit}{4}|.)");

  private Json() {}

  static String write(Map<String, Object> fields) {
    return fields.entrySet().stream()
        .map(field -> literal(field.getKey()) + ":" + literal(field.getValue()))
        .collect(Collectors.joining(",", "{", "}"));
  }

  /** Returns the scalar fields as text. A line that is not a whole object has none. */
  static Map<String, String> read(String line) {
    Map<String, String> fields = new HashMap<>();
    String key = null;
    int depth = 0;
    Matcher token = TOKEN.matcher(line);
    while (token.find()) {
      if ("{[".contains(token.group())) {
        depth++;
        key = null;
      } else if ("}]".contains(token.group())) {
        depth--;
      } else if (depth == 1 && key == null) {
        key = text(token);
      } else if (depth == 1) {
        fields.put(key, text(token));
        key = null;
      }
    }
    return depth == 0 ? fields : Map.of();
  }

  private static String literal(Object value) {
    if (value instanceof Number) {
      return value.toString();
    }
    StringBuilder text = new StringBuilder("\"");
    for (char c : value.toString().toCharArray()) {
      if (c < ' ' || c == '"' || c == '\\' || Character.isSurrogate(c)) {
        text.append(String.format("\\u%04x", (int) c));
      } else {
        text.append(c);
      }
    }
    return text.append('"').toString();
  }

  private static String text(Matcher token) {
    if (token.group(1) == null) {
      return token.group();
    }
    return ESCAPE
        .matcher(token.group(1))
        .replaceAll(escape -> Matcher.quoteReplacement(unescape(escape.group(1))));
  }

  private static String unescape(String code) {
    if (code.length() > 1) {
      return String.valueOf((char) Integer.parseInt(code.substring(1), 16));
    }
    int control = "bfnrt".indexOf(code);
    return control < 0 ? code : String.valueOf("\b\f\n\r\t".charAt(control));
  }
}
