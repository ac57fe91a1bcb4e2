import type { Call } from "../call.js";
import type { Arrival, Claim } from "../claim.js";
import { CHECK_INTERVAL_MS, type Deadline } from "../deadline.js";
import { ForeignResponse, lostArrivalError, RinglockError, unknownRequestError } from "../error.js";
import type { LockState } from "../exchange.js";
import { GrantedLock } from "../lock.js";
import type { MaxHoldTerms } from "../max-hold.js";
import type { BarrierResult } from "../results.js";
import { MIN_ATTEMPT_TIMEOUT_MS, pause } from "../timing.js";
import { type Batch, hasValue, type Operation, Outbox } from "./outbox.js";

const RELEASE_TICKS = 4000 / CHECK_INTERVAL_MS;

export type SessionClaim = Claim | (Arrival & { kind: "arrive" });

/** "again" means that the request has ended without a lock, and that the call may make another. */
export type Outcome = GrantedLock | BarrierResult | "again";

const UNFINISHED: Request["phase"][] = ["asking", "waiting", "withdrawing", "keeping", "reading"];

export interface Request {
  /** It is 0 until the request is first sent. */
  number: number;
  phase:
    "asking" | "waiting" | "withdrawing" | "keeping" | "reading" | "held" | "releasing" | "ended";
  readonly claim: SessionClaim;
  readonly call: Call;
  readonly resolve: (outcome: Outcome) => void;
  lock?: GrantedLock;
  /** The program had lost the lock when it released it. */
  lost?: true;
}

/**
 * The state of each request in a session, from the call to the release. It sends nothing itself.
 * It has one entry for each call or lock of the program, and for each release that is unconfirmed.
 */
export class Requests {
  /** The arrivals whose barriers have opened or broken, until their outcome has been read. */
  readonly unread = new Set<Request>();
  readonly #onChange: () => void;
  readonly #termsOf: (lock: number) => MaxHoldTerms;
  readonly #outbox = new Outbox<Request>();
  readonly #all = new Set<Request>();
  readonly #byNumber = new Map<number, Request>();
  readonly #listening = new Set<Request>();
  /** The recent releases, oldest first, each with the tick at which its caller stops waiting. */
  readonly #awaited = new Map<Request, { until: number; done?: (wasHeld: boolean) => void }>();
  /** Older releases, which are repeated in the background. */
  readonly #overdue = new Set<Request>();
  #ticks = 0;
  #lost = false;

  constructor(onChange: () => void, termsOf: (lock: number) => MaxHoldTerms) {
    this.#termsOf = termsOf;
    this.#onChange = onChange;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  get hasOperations(): boolean {
    return !this.#outbox.isEmpty;
  }

  get expectsEvents(): boolean {
    return this.#listening.size > 0;
  }

  /** Whether the program has a valid lock, or waits for a grant or a release. */
  get keepsProcessAlive(): boolean {
    return this.#lost ? this.#awaited.size > 0 : this.#all.size > this.#overdue.size;
  }

  /** Errors are reported by ending the call. */
  add(claim: SessionClaim, call: Call): Promise<Outcome> {
    return new Promise((resolve) => {
      const request: Request = { number: 0, phase: "asking", claim, call, resolve };
      call.onEnd = () => this.#withdraw(request);
      this.#all.add(request);
      this.#outbox.put(request, firstOperation(claim, call));
      this.#onChange();
    });
  }

  /** The calls whose requests are in one of these phases. */
  calls(...phases: Request["phase"][]): Call[] {
    return [...this.#all].filter(({ phase }) => phases.includes(phase)).map(({ call }) => call);
  }

  nextBatch(): Batch<Request> {
    const batch = this.#outbox.nextBatch();
    for (const [request] of batch.entries) this.#byNumber.set(request.number, request);
    return batch;
  }

  onResults({ entries }: Batch<Request>, results: LockState[], deadline: Deadline): void {
    entries.forEach(([request, operation], i) => {
      const result = results[i];
      if (result?.lock !== request.number) throw new ForeignResponse(200);
      // An event or a cancellation may have overtaken the result.
      if (!this.#outbox.has(request, operation)) return;
      if (operation.op === "release") this.#onReleased(request, result);
      else this.#onResult(request, operation, result, deadline);
    });
  }

  onEvent(event: LockState, deadline: Deadline): void {
    const request = this.#byNumber.get(event.lock);
    if (request && event.state === "granted") this.#onGrant(request, event, deadline);
    else if (request?.phase === "keeping") this.#onKeepResult(request, event);
  }

  onPassed(request: Request, result: BarrierResult): void {
    this.#withdraw(request, result);
  }

  /** Ends the wait for old releases. Ticks are counted, so that a blocked event loop is harmless. */
  tick(): void {
    this.#ticks++;
    for (const [request, { until, done }] of this.#awaited) {
      if (until > this.#ticks) break;
      this.#awaited.delete(request);
      done?.(false);
      if (this.#lost) this.#forget(request);
      else this.#overdue.add(request);
    }
  }

  /** Signals the holders, and lets the other calls ask again. Only releases are sent from now on. */
  lose(): void {
    this.#lost = true;
    for (const { phase, lock } of this.#all) if (phase === "held") lock?.signalLoss();
    this.#listening.clear();
    for (const request of this.#overdue) this.#forget(request);
    for (const request of this.#all) {
      if (request.phase === "held") continue;
      if (request.claim.kind === "once" && request.number && request.phase !== "releasing") {
        // Another request could meet this one's lock, and would skip the job.
        const message = "the job has not run, because the session was lost before it could start";
        request.call.end(new RinglockError("unavailable", message));
      } else if (
        request.claim.kind === "arrive" &&
        request.number &&
        request.phase !== "releasing"
      ) {
        request.call.end(lostArrivalError());
      } else {
        this.#withdraw(request);
      }
    }
  }

  /** Gives up the releases, because the cluster no longer has the session. */
  dropReleases(): void {
    for (const request of this.#awaited.keys()) this.#forget(request);
  }

  #onResult(request: Request, operation: Operation, result: LockState, deadline: Deadline): void {
    const { call } = request;
    if (operation.op === "keep") return this.#onKeepResult(request, result);
    // The client has checked the arguments of these operations.
    if (result.error === "invalid" && (hasValue(operation) || operation.op === "withdraw"))
      return call.end(unknownRequestError(result.message ?? result.error));
    // This releases the request too, because an earlier copy of it may have succeeded.
    if (result.error)
      return call.end(new RinglockError(result.error, result.message ?? result.error));
    switch (result.state) {
      case "granted":
        return this.#onGrant(request, result, deadline);
      case "waiting":
        request.phase = "waiting";
        this.#outbox.remove(request);
        this.#listening.add(request);
        if (operation.op === "arrive") call.onLimit = () => this.#leaveBarrier(request);
        call.serverWorks();
        return call.queued();
      case "busy":
        this.#forget(request);
        call.end(
          new RinglockError("busy", "the lock is not free; wait for it, or try again later"),
        );
        return request.resolve("again");
      case "retry":
      case "released":
        this.#forget(request);
        if (operation.op === "withdraw") call.timeOut();
        else if (operation.op === "arrive") call.end(lostArrivalError());
        call.serverWorks();
        return request.resolve("again");
      default:
        throw new ForeignResponse(200);
    }
  }

  // A minimum hold waits until a majority has stored it.
  #onKeepResult(request: Request, { state, error, message }: LockState): void {
    if (error) return request.call.end(new RinglockError(error, message ?? error));
    if (state === "kept") {
      this.#listening.delete(request);
      this.#handOver(request);
    } else if (state === "waiting") {
      this.#outbox.remove(request);
      this.#listening.add(request);
    } else {
      throw new ForeignResponse(200);
    }
  }

  #leaveBarrier(request: Request): void {
    request.phase = "withdrawing";
    this.#outbox.put(request, { op: "withdraw", lock: 0 });
    this.#onChange();
  }

  // The wait limit no longer applies, because the others may have passed.
  #onBarrierEnded(request: Request): void {
    if (!["asking", "waiting", "withdrawing"].includes(request.phase)) return;
    request.phase = "reading";
    request.call.liftLimit();
    request.call.serverWorks();
    this.#outbox.remove(request);
    this.#listening.delete(request);
    this.unread.add(request);
    this.#onChange();
  }

  #onGrant(request: Request, { token, wanted }: LockState, deadline: Deadline): void {
    const { claim } = request;
    if (claim.kind === "arrive") return this.#onBarrierEnded(request);
    if (request.phase === "asking" || request.phase === "waiting") {
      if (!token) throw new ForeignResponse(200);
      const release = (lost: boolean) => {
        if (lost) request.lost = true;
        return new Promise<boolean>((done) => this.#release(request, done));
      };
      const terms = this.#termsOf(request.number);
      request.lock = new GrantedLock(BigInt(token), deadline, release, terms);
      if (claim.kind === "lock" && claim.notify) this.#listening.add(request);
      else this.#listening.delete(request);
      if (claim.kind === "once" && claim.atLeastMs > 0) {
        request.phase = "keeping";
        request.call.isCommitted = true;
        this.#outbox.put(request, { op: "keep", lock: 0, at_least_ms: claim.atLeastMs });
      } else {
        this.#handOver(request);
      }
    }
    if (wanted && request.phase === "held" && this.#listening.delete(request))
      request.lock?.signalWanted();
  }

  #handOver(request: Request): void {
    if (!request.lock) throw new ForeignResponse(200);
    request.phase = "held";
    this.#outbox.remove(request);
    request.resolve(request.lock);
  }

  /** Ends an arrival, or a request whose lock the program has not received. */
  #withdraw(request: Request, outcome: Outcome = "again"): void {
    if (!UNFINISHED.includes(request.phase)) return;
    this.unread.delete(request);
    request.resolve(outcome);
    if (request.number) return this.#release(request);
    this.#forget(request);
    this.#onChange();
  }

  #release(request: Request, done?: (wasHeld: boolean) => void): void {
    request.phase = "releasing";
    this.#listening.delete(request);
    this.#awaited.set(request, { until: this.#ticks + RELEASE_TICKS, done });
    this.#queueRelease(request);
  }

  #queueRelease(request: Request): void {
    if (request.phase !== "releasing") return;
    this.#outbox.put(request, { op: "release", lock: 0, lost: request.lost });
    this.#onChange();
  }

  #onReleased(request: Request, { state, error }: LockState): void {
    if (state === "released" || error === "gone") return this.#forget(request, !error);
    this.#outbox.remove(request);
    void pause(MIN_ATTEMPT_TIMEOUT_MS).then(() => this.#queueRelease(request));
  }

  #forget(request: Request, wasHeld = false): void {
    request.phase = "ended";
    this.#awaited.get(request)?.done?.(wasHeld);
    this.#awaited.delete(request);
    this.#overdue.delete(request);
    this.#outbox.remove(request);
    this.#byNumber.delete(request.number);
    this.#all.delete(request);
  }
}

function firstOperation(claim: SessionClaim, call: Call): Operation {
  const options = claim.kind === "lock" ? claim : undefined;
  return {
    op: claim.kind === "once" ? "lock" : claim.kind,
    lock: 0,
    name: claim.name,
    lockspace: claim.lockspace === "default" ? undefined : claim.lockspace,
    value: "value" in claim ? claim.value : undefined,
    parties: claim.kind === "arrive" ? claim.parties : undefined,
    mode: options?.mode,
    slots: options?.slots,
    notify: options?.notify,
    try: call.onlyTries || undefined,
    once: claim.kind === "once" || undefined,
  };
}
