package ringlock;

import java.util.Map;

/** An HTTP request for any server. The secret is null unless the request belongs to a session. */
record Request(String method, String path, String body, String secret) {
  Request(String method, String path) {
    this(method, path, "", null);
  }

  static Request post(String path, Map<String, Object> fields) {
    return new Request("POST", path, Json.write(fields), null);
  }
}
