package ringlock;

/**
 * The winner of an election.
 *
 * @param value what the leader has published, such as its address
 * @param token the fencing token of its leadership
 */
public record Leader(String value, long token) {}
