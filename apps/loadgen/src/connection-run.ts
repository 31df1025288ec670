import type { Socket } from 'node:net'
import { connectEventOf, connectTo, type Target } from '@caskade/client/internal'
import { CommandBuffer } from './command-buffer.js'
import type { Driver, Reply } from './driver.js'
import { authEntry, InFlightRing, modifyEntry } from './in-flight-ring.js'
import type { LatencyHistograms } from './latency-histograms.js'
import type { OperationStream } from './operation-stream.js'
import type { Random } from './random.js'
import { ReceiveBuffer } from './receive-buffer.js'
import { ReplyChecker } from './reply-checker.js'
import type { RunTally } from './run-tally.js'
import { backOffMs, type Pacer, type PhaseTimes } from './schedule.js'
import type { Verifier } from './verifier.js'
import { readModifyWriteOperation, readOperation, scanOperation } from './workload.js'

/** An operation counts as late if it starts more than this many milliseconds after its scheduled time. */
const lateMs = 1

/** State shared by all connections of a phase (load, run or verify). */
export interface PhaseContext {
  now: () => number
  times: PhaseTimes
  /** A connection that waits longer than this for a reply is closed. */
  timeoutMs: number
  latencies: LatencyHistograms
  tally: RunTally
  verifier: Verifier | undefined
  keyOf: (record: number) => string
  /** Receive buffer shared by all sockets. Each read is parsed before the next one overwrites it. */
  readBuffer: Buffer
  onConnection: (up: boolean) => void
  onFinished: () => void
}

export interface ConnectionPlan {
  target: Target
  driver: Driver
  stream: OperationStream
  pacer: Pacer
  /** Number of operations to measure on this connection, or `Infinity` to run until the phase's time is up. */
  quota: number
  pipeline: number
  readBatch: number
  random: Random
}

/**
 * Drives the load on one connection. `PhaseRun` creates one for each connection of a phase. It keeps up to `pipeline`
 * operations in flight, matches replies to requests by their order, and reconnects with exponential backoff. Requests
 * in flight on a lost connection count as errors and are not retried. The hot path allocates no promise or object per
 * operation.
 */
export class ConnectionRun {
  readonly #context: PhaseContext
  readonly #plan: ConnectionPlan
  readonly #ring: InFlightRing
  readonly #out = new CommandBuffer()
  /** Read-modify-write operations whose read has completed and whose write is not yet sent. */
  readonly #pendingWrites: { record: number; intendedMs: number }[] = []
  readonly #received = new ReceiveBuffer()
  readonly #checker: ReplyChecker | undefined
  #socket: Socket | undefined
  #connected = false
  #stopped = false
  #finished = false
  #attempt = 0
  #retry: NodeJS.Timeout | undefined
  #sent = 0
  #sentMeasured = 0
  /**
   * Start of the current timeout: the time of the latest reply, or of the oldest request in flight if that is later.
   */
  #lastActivityMs = 0

  constructor(context: PhaseContext, plan: ConnectionPlan) {
    this.#context = context
    this.#plan = plan
    this.#ring = new InFlightRing(plan.pipeline + 1, plan.readBatch)
    const { verifier, tally, keyOf } = context
    if (verifier !== undefined) this.#checker = new ReplyChecker(verifier, tally, keyOf)
  }

  get sent(): number {
    return this.#sent
  }

  get inFlight(): number {
    return this.#ring.length + this.#pendingWrites.length
  }

  open(): void {
    const { readBuffer } = this.#context
    const socket = connectTo(this.#plan.target, {
      buffer: readBuffer,
      callback: (length, bytes) => {
        if (socket === this.#socket && bytes === readBuffer) this.#receive(readBuffer, length)
        return true
      },
    })
    this.#socket = socket
    this.#lastActivityMs = this.#context.now()
    let established = false
    let reason = 'the server closed the connection'
    socket.on(connectEventOf(this.#plan.target), () => {
      established = true
      if (socket === this.#socket) this.#onConnect()
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      reason = error.code ?? error.message
    })
    socket.on('close', () => {
      if (socket === this.#socket) this.#onClose(established, reason)
    })
  }

  /** Sends the operations that are due, up to the pipeline depth. */
  pump(): void {
    if (this.#finished) return
    const now = this.#context.now()
    if (this.#connected) {
      this.#fill(now)
      this.#flush()
    }
    this.#finishIfDone(now)
  }

  /** Periodic check. Closes the connection after a timeout, and lets it finish the phase even if no reply arrives. */
  check(): void {
    const { now, timeoutMs } = this.#context
    const isWaiting = this.#ring.length > 0 || (this.#socket !== undefined && !this.#connected)
    if (isWaiting && now() - this.#lastActivityMs > timeoutMs) {
      this.#drop('timeout', `no reply for ${timeoutMs} ms`)
      return
    }
    this.pump()
  }

  /** Closes the connection. Requests in flight count as errors of `kind`. */
  stop(kind: string, message: string): void {
    if (this.#stopped) return
    this.#stopped = true
    clearTimeout(this.#retry)
    const socket = this.#socket
    this.#socket = undefined
    this.#connected = false
    this.#failInFlight(kind, message)
    socket?.destroy()
    this.#finish()
  }

  #onConnect(): void {
    this.#connected = true
    this.#attempt = 0
    this.#lastActivityMs = this.#context.now()
    this.#context.onConnection(true)
    const replies = this.#plan.driver.encodeAuth(this.#out)
    for (let i = 0; i < replies; i++) this.#ring.push(authEntry, 0, 0)
    this.pump()
  }

  #onClose(established: boolean, reason: string): void {
    const { tally } = this.#context
    if (established) {
      this.#failInFlight('disconnected', reason)
      this.#context.onConnection(false)
      if (!this.#finished) tally.disconnects++
    } else
      tally.error(
        `connect ${reason}`,
        `no connection to ${this.#plan.target.host}:${this.#plan.target.port}: ${reason}`,
      )
    this.#connected = false
    this.#socket = undefined
    this.#received.clear()
    this.#out.length = 0
    this.#finishIfDone(this.#context.now())
    if (this.#finished || this.#stopped) return
    this.#retry = setTimeout(() => this.open(), backOffMs(this.#attempt++, this.#plan.random.nextFloat()))
  }

  /** Closes a broken connection; its close event opens the next one. */
  #drop(kind: string, message: string): void {
    this.#connected = false
    this.#failInFlight(kind, message)
    this.#socket?.destroy()
  }

  #failInFlight(kind: string, message: string): void {
    const ring = this.#ring
    const { tally, verifier } = this.#context
    const count = ring.length + this.#pendingWrites.length
    while (ring.length > 0) {
      const entry = ring.oldest
      if (ring.sequences[entry]! > 0) verifier?.abandon(ring.records[entry * ring.batch]!, ring.sequences[entry]!)
      ring.shift()
    }
    this.#pendingWrites.length = 0
    if (count > 0) tally.error(kind, message, count)
  }

  #fill(now: number): void {
    const ring = this.#ring
    const { pacer, pipeline, quota, stream } = this.#plan
    if (ring.length === 0) this.#lastActivityMs = now
    if (this.#pendingWrites.length > 0) {
      for (const { record, intendedMs } of this.#pendingWrites) this.#sendWrite(modifyEntry, record, intendedMs)
      this.#pendingWrites.length = 0
    }
    while (ring.length < pipeline && this.#sentMeasured < quota) {
      const intendedMs = pacer.intendedMs(this.#sent, now)
      if (intendedMs === Number.POSITIVE_INFINITY) return
      stream.next()
      this.#sent++
      if (intendedMs >= this.#context.times.measureFromMs) {
        this.#sentMeasured++
        if (now - intendedMs > lateMs) this.#context.tally.late++
      }
      this.#send(intendedMs)
    }
  }

  #send(intendedMs: number): void {
    const { driver, stream } = this.#plan
    const { kind } = stream
    const out = this.#out
    if (kind === readOperation || kind === readModifyWriteOperation) {
      const entry = this.#ring.push(kind, stream.count, intendedMs)
      this.#trackRead(entry, stream.records, stream.count)
      driver.read(out, stream.records, stream.count)
    } else if (kind === scanOperation) {
      this.#trackRead(this.#ring.push(kind, 1, intendedMs), stream.records, 1)
      driver.scan(out, stream.records[0]!, stream.scanLength)
    } else this.#sendWrite(kind, stream.records[0]!, intendedMs)
  }

  #sendWrite(kind: number, record: number, intendedMs: number): void {
    const ring = this.#ring
    const entry = ring.push(kind, 0, intendedMs)
    const sequence = this.#context.verifier?.issue(record) ?? 0
    ring.records[entry * ring.batch] = record
    ring.sequences[entry] = sequence
    this.#plan.driver.write(this.#out, record, sequence)
  }

  #trackRead(entry: number, records: Float64Array, count: number): void {
    const { verifier } = this.#context
    const ring = this.#ring
    const base = entry * ring.batch
    for (let i = 0; i < count; i++) {
      const record = records[i]!
      ring.records[base + i] = record
      if (verifier !== undefined) ring.floors[base + i] = verifier.floor(record)
    }
  }

  #flush(): void {
    const out = this.#out
    if (out.length === 0) return
    const socket = this.#socket!
    socket.write(out.bytes.subarray(0, out.length))
    // The kernel usually accepts all bytes immediately, and then the buffer can be reused.
    if (socket.writableLength > 0) out.release()
    else out.length = 0
  }

  #receive(bytes: Buffer, length: number): void {
    const now = this.#context.now()
    this.#lastActivityMs = now
    try {
      this.#received.receive(bytes, length, (buffered, end) => this.#parse(buffered, end, now))
    } catch (error) {
      this.#drop('protocol', (error as Error).message)
      return
    }
    this.#fill(now)
    this.#flush()
    this.#finishIfDone(now)
  }

  /** Handles every complete reply in `bytes[0, end)`, and returns the offset of the first incomplete one. */
  #parse(bytes: Buffer, end: number, now: number): number {
    const ring = this.#ring
    const { driver } = this.#plan
    let at = 0
    while (at < end) {
      if (ring.length === 0) throw new Error('the server sent a reply although no request was pending')
      const entry = ring.oldest
      const next = driver.parse(bytes, at, end, ring.kinds[entry]!, ring.counts[entry]!)
      if (next < 0) return at
      at = next
      this.#onReply(entry, driver.reply, now)
      ring.shift()
    }
    return at
  }

  #onReply(entry: number, reply: Reply, now: number): void {
    const ring = this.#ring
    const { latencies, tally, times, verifier } = this.#context
    const kind = ring.kinds[entry]!
    const sequence = ring.sequences[entry]!
    if (reply.status === 'error') {
      tally.error(reply.errorKind, reply.errorMessage)
      if (sequence > 0) verifier!.abandon(ring.records[entry * ring.batch]!, sequence)
      return
    }
    if (kind === authEntry) return
    if (reply.status === 'absent') tally.absent++
    if (sequence > 0) verifier!.acknowledge(ring.records[entry * ring.batch]!, sequence)
    else if (ring.counts[entry]! > 0) this.#checker?.check(ring, entry, reply)
    const intendedMs = ring.intendedMs[entry]!
    if (kind === readModifyWriteOperation) {
      this.#pendingWrites.push({ record: ring.records[entry * ring.batch]!, intendedMs })
      return
    }
    const warmUp = intendedMs < times.measureFromMs
    if (!warmUp) tally.lastMeasuredMs = now
    latencies.add(kind === modifyEntry ? readModifyWriteOperation : kind, now - intendedMs, warmUp)
  }

  #finishIfDone(now: number): void {
    if (this.inFlight > 0) return
    if (this.#sentMeasured >= this.#plan.quota || this.#plan.pacer.isDone(this.#sent, now)) this.#finish()
  }

  #finish(): void {
    if (this.#finished) return
    this.#finished = true
    clearTimeout(this.#retry)
    const socket = this.#socket
    this.#socket = undefined
    this.#connected = false
    socket?.destroy()
    this.#context.onFinished()
  }
}
