/**
 * The permit account of one consumer session: how many messages the broker may still send. Pure. `flowControl.ts` keeps
 * it in a Ref.
 *
 * The broker uses a permit for every message of a batch, and for each chunk. Taking or dropping a message frees its
 * permit, once. The *window* is the most permits that may be granted or queued. Permits are granted again when half the
 * window is free, because a FLOW costs more than a message.
 *
 * Three things make the window smaller than the receiver queue:
 * - Bytes. A grant can't be taken back, so it must fit into the byte limit at the recent average size. Before the first
 *   entry that size is the broker's largest, so a backlog of large messages can't flood a new consumer.
 * - A pause makes it zero. So does a drain, unless a handler waits for a chunk.
 * - A queue size of zero grants one permit for each waiting receive.
 *
 * A Stream that waits for the next chunk of a streamed message enlarges the window, because that chunk may follow
 * messages that are not being read. It gets one entry at a time, up to a second byte limit. Beyond that it reads ahead of the subscription.
 *
 * Chunks under assembly have their own memory limit. Their permits are freed on arrival, so a message may have more
 * chunks than the window.
 *
 * On a Shared subscription, a chunk that its consumer has no permit for blocks all consumers. So the chunks that *tied* messages lack
 * are granted in one piece, also beyond the window and during a pause, as far as both byte limits together allow.
 */

export interface Limits {
  /** The most messages that the broker may send ahead. With 0 it sends one for each waiting receive. */
  readonly queueSize: number
  /** The most bytes that may be queued. */
  readonly maxBytes: number
  /**
   * The bytes that may be queued beyond `maxBytes` while a streamed or tied message waits for chunks.
   */
  readonly spareBytes: number
}

/** What the chunked messages of a Shared subscription need. */
export interface Needs {
  /** The chunks that the tied messages lack. */
  readonly chunks: number
  /** The bytes that they hold outside the queue. */
  readonly heldBytes: number
  /** Whether those chunks are granted beyond the room in the queue. Otherwise they only overrule a pause. */
  readonly mayExceedQueue: boolean
  /**
   * Whether one permit is granted although too many other messages have come. Only that shows whether the broker waits with a chunk. It
   * is tried after each chunk, and then at doubling intervals, so that a broken upload brings few other messages.
   */
  readonly mayProbe: boolean
  /** The most bytes to have permits out for. */
  readonly maxGrantedBytes: number
  /** The chunks of the latest message. A grant should end with a message, and the next ones are often as long. */
  readonly chunksEach: number
}

/** The kind of the message that an entry begins. */
export type Begins = "plain" | "chunked"

interface Tied extends Needs {
  /** How many other messages have begun since permits went beyond the window. Undefined while they are within it. */
  readonly intruders: Readonly<Record<Begins, number>> | undefined
  /** Whether the consumer is closing. It keeps nothing then, so no limit applies. */
  readonly isLeaving: boolean
}

const untied: Tied = {
  chunks: 0,
  heldBytes: 0,
  mayExceedQueue: false,
  mayProbe: false,
  maxGrantedBytes: Infinity,
  chunksEach: 1,
  intruders: undefined,
  isLeaving: false
}

/** The broker may use a chunk's permit for another message, which may lack chunks in turn. This ends that chain. */
const maxIntruders = 20
const noIntruders = { plain: 0, chunked: 0 }
/** A broker reads at most this many entries at once, so a consumer with more permits is not short of them yet. */
export const maxEntriesOfRead = 100

export interface Account {
  readonly limits: Limits
  /** Whether the consumer is subscribed, so that it may grant permits. */
  readonly isOpen: boolean
  readonly isPaused: boolean
  /** Whether the consumer's last loop has stopped. */
  readonly isDraining: boolean
  /**
   * The permits that are granted and unused. Negative after a batch with more messages than
   * permits.
   */
  readonly available: number
  /** The permits that the broker has used for messages which the application has not yet taken from the receiver queue. */
  readonly queued: number
  readonly queuedBytes: number
  /** The bytes of parked messages. They stop usual grants, but not those for missing chunks. */
  readonly outsideBytes: number
  /** The average size of recent messages or chunks, which estimates how many permits fit into the byte limit. */
  readonly bytesEach: number | undefined
  /** How many of the available permits a passive consumer has granted beyond its window. */
  readonly probes: number
  readonly receivers: number
  readonly waitingReaders: number
  /** Undefined until a chunk arrives on a Shared subscription. */
  readonly tied: Tied | undefined
}

export type Event =
  /** The consumer has subscribed, and the broker has no permits from it yet. With `keepsQueue`, earlier messages still count. */
  | { readonly _tag: "Opened"; readonly largestEntry: number; readonly keepsQueue?: boolean }
  | { readonly _tag: "Closed"; readonly keepsQueue?: boolean }
  /** An entry has arrived, for which the broker has used these permits. */
  | { readonly _tag: "Spent"; readonly permits: number; readonly bytes: number }
  /**
   * Messages were taken or dropped, which frees their permits and bytes. `bytes` is a net change, and is negative if more
   * bytes were queued meanwhile than freed.
   */
  | { readonly _tag: "Returned"; readonly permits: number; readonly bytes: number; readonly outsideBytes?: number }
  /** The limits have changed. Permits already granted beyond a smaller limit are used up first. */
  | { readonly _tag: "Resized"; readonly limits: Limits }
  | { readonly _tag: "Tied"; readonly needs: Needs; readonly begins: Begins | undefined }
  | { readonly _tag: "Leaving" }
  | { readonly _tag: "Paused" }
  | { readonly _tag: "Resumed" }
  | { readonly _tag: "Draining"; readonly isOn: boolean }
  | { readonly _tag: "Receivers"; readonly change: 1 | -1 }
  | { readonly _tag: "WaitingReaders"; readonly change: 1 | -1 }
  /**
   * Grants one extra permit to make a silent broker dispatch again. The next grant is smaller by one. Extra permits add up to a quarter
   * of the window. `isUrgent` allows one for a smaller window too.
   */
  | { readonly _tag: "Nudged"; readonly isUrgent?: boolean }
  /** Grants one extra permit for a passive Failover consumer. They add up without a limit, so see `isOverrun`. */
  | { readonly _tag: "Probed" }

/** The next account, and the permits to grant. A FLOW of 0 must not be sent: the broker would close the connection. */
export type Transition = readonly [next: Account, grant: number]

export const initial = (limits: Limits, isPaused: boolean): Account => ({
  limits,
  isOpen: false,
  isPaused,
  isDraining: false,
  available: 0,
  queued: 0,
  queuedBytes: 0,
  outsideBytes: 0,
  bytesEach: undefined,
  probes: 0,
  receivers: 0,
  waitingReaders: 0,
  tied: undefined
})

/**
 * The weight of the latest entry in the moving average of message sizes. After ten small entries an earlier large one
 * hardly counts.
 */
const weight = 0.25

/**
 * How many messages of average size fit into `bytes`. At least one while any byte is free, because a message may exceed
 * the whole limit.
 */
const fitting = ({ bytesEach = 1 }: Account, bytes: number): number =>
  bytes > 0 ? Math.max(1, Math.floor(bytes / Math.max(1, bytesEach))) : 0

const grantable = (account: Account, bytes: number): number =>
  fitting(account, Math.min(bytes, account.tied?.maxGrantedBytes ?? Infinity))

const windowOf = (account: Account): number =>
  Math.min(account.limits.queueSize, grantable(account, account.limits.maxBytes))

const isStarving = ({ available, waitingReaders }: Account): boolean => waitingReaders > 0 && available <= 0

const granting = (account: Account, permits: number): Transition =>
  permits === 0 ? [account, 0] : [{ ...account, available: account.available + permits }, permits]

/** The most permits that the receiver queue has room for. */
const roomOf = (account: Account): number => {
  const { limits: { maxBytes, queueSize, spareBytes }, queued, queuedBytes } = account
  const most = Math.min(
    (queueSize || account.receivers) - queued,
    grantable(account, maxBytes - queuedBytes - account.outsideBytes)
  )
  return isStarving(account) && queuedBytes < maxBytes + spareBytes ? Math.max(most, 1) : most
}

/** The permits that the tied messages may have. */
const neededBy = (tied: Tied, account: Account): number => {
  const { chunks, heldBytes, intruders: { chunked, plain } = noIntruders, isLeaving, mayExceedQueue, mayProbe } = tied
  if (isLeaving) return chunks
  const { limits: { maxBytes, spareBytes }, queuedBytes } = account
  // One unfinished message may exceed its own limit.
  const freeBytes = maxBytes + Math.max(0, spareBytes - heldBytes) - queuedBytes
  const needed = Math.min(chunks, mayExceedQueue ? fitting(account, freeBytes) : roomOf(account))
  if (chunked + plain < maxIntruders) return needed
  return mayProbe && chunked < maxIntruders ? Math.min(needed, 1) : 0
}

/** Grants all the permits that there is room for, but none if those are fewer than `least` and no tied message lacks them. */
const grantFrom = (least: number, account: Account): Transition => {
  const { available, isOpen, tied } = account
  if (!isOpen) return [account, 0]
  const room = account.isPaused || (account.isDraining && account.waitingReaders === 0) ? -Infinity : roomOf(account)
  const usual = room - available < least ? 0 : room - available
  if (tied === undefined) return granting(account, usual)
  const needed = neededBy(tied, account)
  const isBeyond = needed > 0 && needed > room
  const isShort = tied.chunks > 0 && available < Math.min(tied.chunks, maxEntriesOfRead)
  const most = isShort ? Math.max(0, (isBeyond ? needed : room) - available) : usual
  const odd = Math.max(0, available + most - tied.chunks) % tied.chunksEach
  const permits = odd < most ? most - odd : most
  if (permits === 0) return [account, 0]
  return granting(
    { ...account, tied: { ...tied, intruders: isShort && isBeyond ? tied.intruders ?? noIntruders : undefined } },
    permits
  )
}

const refill = (account: Account): Transition =>
  grantFrom(isStarving(account) ? 1 : Math.max(1, Math.floor(windowOf(account) / 2)), account)

const queueAfter = ({ keepsQueue = false }) => keepsQueue ? undefined : { queued: 0, queuedBytes: 0 }

export const step = (account: Account, event: Event): Transition => {
  switch (event._tag) {
    case "Opened": {
      const bytesEach = account.bytesEach ?? event.largestEntry
      return grantFrom(1, { ...account, ...queueAfter(event), isOpen: true, available: 0, bytesEach })
    }
    case "Closed":
      return [{ ...account, ...queueAfter(event), isOpen: false, available: 0, probes: 0, tied: undefined }, 0]
    case "Spent": {
      const { bytes, permits } = event
      const each = bytes / Math.max(1, permits)
      const { bytesEach = each, queued } = account
      const available = account.available - permits
      const probes = Math.min(account.probes, Math.max(0, available))
      const average = bytesEach + (each - bytesEach) * weight
      return [{ ...account, available, probes, queued: queued + permits, bytesEach: average }, 0]
    }
    case "Returned":
      return refill({
        ...account,
        queued: account.queued - event.permits,
        queuedBytes: account.queuedBytes - event.bytes,
        outsideBytes: event.outsideBytes ?? 0
      })
    case "Resized":
      return refill({ ...account, limits: event.limits })
    case "Tied": {
      const { intruders, isLeaving } = account.tied ?? untied
      const { begins, needs } = event
      const tied = {
        ...needs,
        isLeaving,
        intruders: begins && intruders ? { ...intruders, [begins]: intruders[begins] + 1 } : intruders
      }
      return [{ ...account, tied }, 0]
    }
    case "Leaving":
      return [{ ...account, isPaused: true, tied: { ...account.tied ?? untied, isLeaving: true } }, 0]
    case "Paused":
      return [{ ...account, isPaused: true }, 0]
    case "Resumed":
      // On resume, grant even a few free permits. If the queue is empty, no later event would grant them.
      return grantFrom(1, { ...account, isPaused: false })
    case "Draining":
      return grantFrom(1, { ...account, isDraining: event.isOn })
    case "Receivers": {
      // With a queue size of 0, each waiting receive grants one permit. If it stops waiting, that permit stays for the next
      // receive.
      const next = { ...account, receivers: account.receivers + event.change }
      return event.change > 0 && account.limits.queueSize === 0 ? grantFrom(1, next) : [next, 0]
    }
    case "WaitingReaders": {
      const next = { ...account, waitingReaders: account.waitingReaders + event.change }
      return event.change > 0 ? refill(next) : [next, 0]
    }
    case "Nudged": {
      const window = windowOf(account)
      const extra = Math.max(Math.floor(window / 4), event.isUrgent === true ? Math.min(window, 1) : 0)
      return granting(account, account.isPaused || account.isDraining || account.available >= window + extra ? 0 : 1)
    }
    case "Probed":
      return account.isPaused ? [account, 0] : granting({ ...account, probes: account.probes + 1 }, 1)
  }
}

/** Whether the queue is full, and the probes of a long standby would still let in more than nudges may. Only a resubscribe takes them back. */
export const isOverrun = (account: Account): boolean =>
  account.probes > Math.max(1, windowOf(account) / 4) && roomOf(account) <= 0

/**
 * How many permits must be freed before the next FLOW can be due. Until then the caller can just add them up, without
 * calling `step`.
 */
export const returnsUntilGrant = (account: Account): number => {
  const { available, waitingReaders, limits: { queueSize }, queued } = account
  return queueSize === 0 || waitingReaders > 0 || (account.tied?.chunks ?? 0) > 0
    ? 0
    : Math.floor(windowOf(account) / 2) - (queueSize - queued - available)
}
