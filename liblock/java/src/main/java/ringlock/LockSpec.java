package ringlock;

import java.util.HashMap;
import java.util.Map;

/**
 * What to lock, in a form that suits both sessions and streams. It is immutable.
 *
 * @param path the route for a stream
 * @param fields the fields that a stream and an operation have in common
 * @param value the value of a candidate, or null
 * @param keepMillis the minimum hold of a job, or 0
 */
record LockSpec(String path, Map<String, Object> fields, String value, long keepMillis) {
  static final String JOB_PATH = "/v1/once";

  LockSpec with(String field, Object content) {
    Map<String, Object> more = new HashMap<>(fields);
    more.put(field, content);
    return new LockSpec(path, more, value, keepMillis);
  }

  boolean isJob() {
    return path.equals(JOB_PATH);
  }

  /** Refuses text that would make the server reject the other operations in the same batch. */
  void check() {
    Names.check("a name", (String) fields.get("name"), Names.NAME_BYTES_MAX);
    Names.check("a lockspace", (String) fields.get("lockspace"), Names.LOCKSPACE_BYTES_MAX);
    if (value != null) {
      Names.check("a candidate's value", value, Names.LABEL_BYTES_MAX);
    }
  }
}
