package ringlock;

/** A linked list that can be walked and shortened without allocating memory. */
final class Roster<T> {
  /** It is null in the head of the list. */
  final T item;

  Roster<T> next = this;
  private Roster<T> previous = this;

  Roster() {
    item = null;
  }

  private Roster(T item) {
    this.item = item;
  }

  /** Returns the new entry, with which the item can be removed. */
  Roster<T> add(T added) {
    Roster<T> entry = new Roster<>(added);
    entry.next = this;
    entry.previous = previous;
    previous.next = entry;
    previous = entry;
    return entry;
  }

  /** Removes this entry. Further calls do nothing. */
  void remove() {
    previous.next = next;
    next.previous = previous;
    next = this;
    previous = this;
  }
}
