package ringlock;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;

/** Writes flat JSON objects, and reads any JSON. The JDK has no library for this. */
final class Json {
  // Text that is nested more deeply counts as invalid.
  private static final int DEPTH_MAX = 32;

  private final String text;
  private int position;

  private Json(String text) {
    this.text = text;
  }

  static String write(Map<String, Object> fields) {
    StringJoiner object = new StringJoiner(",", "{", "}");
    fields.forEach((key, value) -> object.add(literal(key) + ":" + literal(value)));
    return object.toString();
  }

  /** Returns a Map, List, String, Long, Double or Boolean, or null if the text is invalid. */
  static Object read(String text) {
    Json reader = new Json(text.strip());
    try {
      Object value = reader.value(0);
      return reader.position == reader.text.length() ? value : null;
    } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
      return null;
    }
  }

  private static String literal(Object value) {
    if (value instanceof Number || value instanceof Boolean) {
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

  private Object value(int depth) {
    require(depth < DEPTH_MAX);
    if (skip('{')) {
      Map<String, Object> object = new HashMap<>();
      while (!skip('}')) {
        require((object.isEmpty() || skip(',')) && skip('"'));
        String key = restOfString();
        require(skip(':'));
        object.put(key, value(depth + 1));
      }
      return object;
    }
    if (skip('[')) {
      List<Object> array = new ArrayList<>();
      while (!skip(']')) {
        require(array.isEmpty() || skip(','));
        array.add(value(depth + 1));
      }
      return array;
    }
    return skip('"') ? restOfString() : scalar();
  }

  private String restOfString() {
    StringBuilder string = new StringBuilder();
    for (char c = text.charAt(position++); c != '"'; c = text.charAt(position++)) {
      string.append(c == '\\' ? unescape(text.charAt(position++)) : c);
    }
    return string.toString();
  }

  private char unescape(char code) {
    if (code != 'u') {
      return "\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(code));
    }
    position += 4;
    return (char) Integer.parseUnsignedInt(text, position - 4, position, 16);
  }

  private Object scalar() {
    int start = position;
    while (position < text.length() && ",]}".indexOf(text.charAt(position)) < 0) {
      position++;
    }
    String word = text.substring(start, position).strip();
    if (word.equals("true") || word.equals("false")) {
      return Boolean.valueOf(word);
    }
    try {
      return word.equals("null") ? null : Long.valueOf(word);
    } catch (NumberFormatException e) {
      return Double.valueOf(word);
    }
  }

  private boolean skip(char expected) {
    while (Character.isWhitespace(text.charAt(position))) {
      position++;
    }
    boolean found = text.charAt(position) == expected;
    position += found ? 1 : 0;
    return found;
  }

  private static void require(boolean valid) {
    if (!valid) {
      throw new IllegalArgumentException();
    }
  }
}
