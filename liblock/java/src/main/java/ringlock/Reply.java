package ringlock;

import java.util.List;
import java.util.Map;
import java.util.Set;

/** A JSON object from a server. A missing or mistyped field throws "unavailable". */
final class Reply {
  private static final Set<String> ERRORS =
      Set.of(
          "invalid",
          "not_found",
          "method_not_allowed",
          "too_large",
          "unauthorized",
          "denied",
          "busy",
          "timeout",
          "conflict",
          "broken",
          "gone",
          "unsupported",
          "limit",
          "unavailable");

  private static final String TOKEN_ADVICE =
      "; RINGLOCK_TOKEN or the builder's token is missing, wrong or removed: `lockctl callers list`"
          + " lists the callers, and `lockctl callers add NAME` prints a new environment";

  private final Server server;
  private final Map<?, ?> fields;

  private Reply(Server server, Map<?, ?> fields) {
    this.server = server;
    this.fields = fields;
  }

  /** Returns a line that reports success, and throws the error of any other. */
  static Reply parse(Server server, int status, String line) {
    if (Json.read(line) instanceof Map<?, ?> fields) {
      if (status == 200 && !fields.containsKey("error")) {
        return new Reply(server, fields);
      }
      if (fields.get("error") instanceof String code
          && ERRORS.contains(code)
          && fields.get("message") instanceof String message) {
        if (status >= 500 || status == 429) {
          throw failure(server, status, ": " + message);
        }
        if (code.equals("not_found")) {
          throw RinglockException.unknownRequest(server + ": " + message);
        }
        String advice = code.equals("unauthorized") ? TOKEN_ADVICE : "";
        boolean revoked = "revoked".equals(fields.get("reason"));
        throw new RinglockException(code, message + advice).revoked(revoked);
      }
    }
    throw foreign(server, status);
  }

  static RinglockException foreign(Server server, int status) {
    return failure(server, status, ", but not from the lock API; check the URL and any proxy");
  }

  private static RinglockException failure(Server server, int status, String detail) {
    return new RinglockException(
        status == 429 ? "limit" : "unavailable",
        server + " answered with status " + status + detail);
  }

  RinglockException malformed() {
    return foreign(server, 200);
  }

  boolean has(String key) {
    return fields.containsKey(key);
  }

  boolean is(String key, Object value) {
    return value.equals(fields.get(key));
  }

  String text(String key) {
    return as(String.class, fields.get(key));
  }

  /** Returns a string that is safe in a path or a header. */
  String identifier(String key) {
    if (!text(key).matches("[\\w-]+")) {
      throw malformed();
    }
    return text(key);
  }

  long number(String key) {
    return as(Long.class, fields.get(key));
  }

  long token() {
    try {
      return Long.parseUnsignedLong(text("token"));
    } catch (NumberFormatException e) {
      throw malformed();
    }
  }

  List<String> texts(String key) {
    return list(key).stream().map(item -> as(String.class, item)).toList();
  }

  List<Reply> objects(String key) {
    return list(key).stream().map(item -> new Reply(server, as(Map.class, item))).toList();
  }

  private List<?> list(String key) {
    return as(List.class, fields.get(key));
  }

  private <T> T as(Class<T> type, Object value) {
    if (!type.isInstance(value)) {
      throw malformed();
    }
    return type.cast(value);
  }
}
