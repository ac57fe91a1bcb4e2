import type { Call } from "../call.js";
import { type Arrival, keyOf } from "../claim.js";
import { hasCode, lostArrivalError, RinglockError } from "../error.js";
import type { BarrierResult } from "../results.js";

interface Participant {
  session: object;
  parties: number;
  value: string;
  resolve(result: BarrierResult): void;
  reject(error: unknown): void;
}

/** The barriers of a stand-in. It has an entry for each call that waits. */
export class Barriers {
  readonly #waiting = new Map<string, Participant[]>();

  arrive(arrival: Arrival, call: Call, session: object): Promise<BarrierResult> {
    return new Promise((resolve, reject) => {
      const { parties, value = "" } = arrival;
      const key = keyOf(arrival);
      const participant = { session, parties, value, resolve, reject };
      const all = [...(this.#waiting.get(key) ?? []), participant];
      if (all[0].parties !== parties)
        throw new RinglockError("conflict", `the others wait for ${all[0].parties} parties`);
      if (all.length === parties) {
        this.#waiting.delete(key);
        all.forEach((each, index) => each.resolve({ index, values: all.map((one) => one.value) }));
        return;
      }
      this.#waiting.set(key, all);
      call.onEnd = (error) => this.#leave(key, participant, error);
      call.queued();
    });
  }

  /** Ends the arrivals of a session, which breaks their barriers. */
  lose(session: object): void {
    for (const [key, all] of this.#waiting) {
      const lost = all.filter((each) => each.session === session);
      for (const { reject } of lost) reject(lostArrivalError());
      if (lost.length > 0) this.#leave(key, lost[0], lostArrivalError());
    }
  }

  // Only a time-out lets the others go on waiting.
  #leave(key: string, participant: Participant, error: unknown): void {
    const all = this.#waiting.get(key);
    if (!all?.includes(participant)) return;
    participant.reject(error);
    const others = all.filter((each) => each !== participant);
    if (hasCode(error, "timeout") && others.length > 0) return void this.#waiting.set(key, others);
    this.#waiting.delete(key);
    for (const { reject } of others)
      reject(new RinglockError("broken", "a participant has left the barrier"));
  }
}
