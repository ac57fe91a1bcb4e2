package ringlock;

import java.util.HashMap;
import java.util.Map;

/** An HTTP request for any server. The secret is null unless the request belongs to a session. */
record Request(String method, String path, String body, String secret, boolean heartbeats) {
  Request(String method, String path) {
    this(method, path, "", null, false);
  }

  static Request post(String path, Map<String, Object> fields) {
    return new Request("POST", path, Json.write(fields), null, false);
  }

  /** Returns a request that waits at the server. A wait beyond the API's range has no limit. */
  static Request waiting(String path, Map<String, Object> fields, long waitMillis) {
    Map<String, Object> body = new HashMap<>(fields);
    if (waitMillis <= Integer.MAX_VALUE) {
      body.put("wait_ms", waitMillis);
    }
    return new Request("POST", path, Json.write(body), null, true);
  }
}
