package ringlock;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * What to lock. It is immutable.
 *
 * @param name the name, which is also among the fields
 * @param fields the fields of the operation
 * @param value the value of a candidate, or null
 * @param isJob whether the lock is that of a scheduled job
 * @param keepMillis the minimum hold of a job, or 0
 * @param maxHoldMillis the maximum hold, or 0
 */
record LockSpec(
    Name name,
    Map<String, Object> fields,
    String value,
    boolean isJob,
    long keepMillis,
    long maxHoldMillis) {
  static LockSpec lock(Name name) {
    return new LockSpec(name, name.fields(), null, false, 0, 0);
  }

  static LockSpec candidate(Name name, String value) {
    return new LockSpec(name, name.fields(), value, false, 0, 0);
  }

  static LockSpec job(Name name, long keepMillis) {
    return new LockSpec(name, name.fields(), null, true, keepMillis, 0);
  }

  LockSpec with(String field, Object content) {
    Map<String, Object> more = new HashMap<>(fields);
    more.put(field, content);
    return new LockSpec(name, more, value, isJob, keepMillis, maxHoldMillis);
  }

  LockSpec limited(Duration maximum) {
    return new LockSpec(name, fields, value, isJob, keepMillis, MaximumHold.checkedMillis(maximum));
  }

  boolean isShared() {
    return fields.containsKey("mode");
  }

  /** Returns the size of a semaphore, or 0. */
  int slots() {
    return (Integer) fields.getOrDefault("slots", 0);
  }

  /** Refuses text that would make the server reject the other operations in the same batch. */
  void check() {
    name.check();
    if (value != null) {
      Names.check("a candidate's value", value, Names.LABEL_BYTES_MAX);
    }
  }
}
