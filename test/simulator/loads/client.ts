import type { Operation } from '@caskade/cluster/internal/checking'
import { answersNeeded } from '@caskade/cluster/internal/checking'
import {
  type ClientRequest,
  canReplaceAll,
  joinContexts,
  type KeyResult,
  type RequestId,
  type Result,
} from '@caskade/cluster/testing'
import type { SeededRandom } from '@caskade/engine/testing'
import type { PlannedOperation } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import { type SimulatedNode, wallClockBeginsMs } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import type { OperationLog } from './operation-log.js'
import { decodeValue, encodeUnion, encodeValue, uniqueValue } from './value.js'

/** The latest context that a client has of a key, and the values that it covers. */
interface Known {
  context: Uint8Array
  version: number
  values: readonly string[]
}

/** An operation that has been started. */
interface Running {
  readonly planned: PlannedOperation
  /** One entry for each key. */
  readonly operations: readonly Operation[]
  readonly requestId: RequestId
  readonly known: Known | undefined
  attemptsLeft: number
  coordinator: number
  /** An earlier attempt may have happened, so a later failure does not mean that nothing was written. */
  mayHaveHappened: boolean
}

/** How long after the deadline a node may take to report the failure. */
const replyGraceMs = 300

/** Errors after which a client retries. */
const retriedCodes = new Set(['CASKADE_UNCERTAIN', 'CASKADE_UNAVAILABLE', 'CASKADE_OVERLOADED', 'refused'])

const keyBytes = (key: string): Uint8Array => Buffer.from(key, 'latin1')

/** A client with one session. It runs its operations one after another, and records what it observes. */
export class Client {
  readonly #world: World
  readonly #planned: readonly PlannedOperation[]
  readonly #log: OperationLog
  readonly #random: SeededRandom
  readonly #known = new Map<string, Known>()
  readonly #sessionContexts = new Map<string, Uint8Array>()
  #next = 0
  #busy = false

  constructor(world: World, name: string, planned: readonly PlannedOperation[], log: OperationLog) {
    this.#world = world
    this.#planned = planned
    this.#log = log
    this.#random = randomStream(world.options.seed, name)
  }

  get isDone(): boolean {
    return this.#next >= this.#planned.length && !this.#busy
  }

  /** Starts the next operation. The others follow by themselves. */
  start(): void {
    const planned = this.#planned[this.#next]
    if (planned === undefined) return
    this.#next++
    this.#busy = true
    this.#world.after(planned.thinkMs, () => this.#begin(planned))
  }

  /** Starts no further operations. */
  stop(): void {
    this.#next = this.#planned.length
  }

  #begin(given: PlannedOperation): void {
    const replacesAll = given.replacesAll === true && this.#canReplaceAll(given)
    const known = replacesAll ? undefined : this.#known.get(`${given.bucket.name}/${given.keys[0]}`)
    // A deletion of siblings needs a context. Without one, the client reads first.
    const readsFirst = given.kind === 'delete' && given.bucket.rule === 'siblings' && !known && !replacesAll
    const planned: PlannedOperation = { ...given, replacesAll, ...(readsFirst && { kind: 'get' }) }
    const needsContext = planned.kind === 'delete' && planned.bucket.rule === 'siblings'
    const running: Running = {
      planned,
      requestId: { high: this.#random.between(0, 0x1_0000_0000), low: this.#random.between(1, 0x1_0000_0000) },
      known: planned.withContext || needsContext ? known : undefined,
      operations: [],
      // Without a request id, a retry would be another write.
      attemptsLeft: replacesAll ? 1 : planned.attempts,
      coordinator: planned.coordinator,
      mayHaveHappened: false,
    }
    const operations = planned.keys.map((key) => this.#operation(running, key))
    this.#attempt({ ...running, operations })
  }

  #canReplaceAll({ coordinator, bucket }: PlannedOperation): boolean {
    const { nodes } = this.#world
    const topology = nodes[coordinator % nodes.length]!.process?.topology
    const current = topology?.buckets.find(({ name }) => name === bucket.name)
    return current !== undefined && canReplaceAll(current)
  }

  #operation({ planned, known }: Running, key: string): Operation {
    const { kind, bucket, level, client, number, expiresInMs } = planned
    const { nowMs } = this.#world
    const operation: Operation = {
      id: this.#log.nextId(),
      client,
      kind: kind === 'getMany' ? 'get' : kind,
      bucket,
      key,
      level,
      ...answersNeeded(bucket, level),
      value: kind === 'put' ? uniqueValue(key, client, number) : '',
      seen: kind === 'put' || kind === 'delete' ? (known?.values ?? []) : [],
      ...(planned.replacesAll && { replacesAll: true }),
      expiresAtMs: expiresInMs === 0 ? Number.POSITIVE_INFINITY : Math.floor(nowMs) + expiresInMs,
      beganAtMs: nowMs,
      endedAtMs: Number.POSITIVE_INFINITY,
      outcome: 'uncertain',
      code: '',
      values: [],
      timestampMs: undefined,
      contested: false,
      unanswered: false,
    }
    this.#log.operations.push(operation)
    return operation
  }

  #attempt(running: Running): void {
    const { nodes } = this.#world
    const { timeoutMs } = running.planned
    running.attemptsLeft--
    for (let i = 0; i < nodes.length; i++) {
      const node = nodes[running.coordinator++ % nodes.length]!
      let answered = false
      const answer = (result: Result | undefined) => {
        if (answered) return
        answered = true
        this.#answered(running, result)
      }
      const beganAtMs = this.#world.nowMs
      const deadlineMs = node.monotonicMs(timeoutMs)
      if (!node.request((id) => this.#request(running, id, deadlineMs), answer)) continue
      this.#world.after(timeoutMs + replyGraceMs, () => {
        if (answered) return
        if (node.isUp && !node.isPaused && node.disturbedAtMs < beganAtMs) this.#reportUnanswered(running, node)
        answer(undefined)
      })
      return
    }
    this.#failed(running, 'refused', 'failed')
  }

  #reportUnanswered({ operations }: Running, node: SimulatedNode): void {
    for (const operation of operations) operation.unanswered = true
    this.#world.trace.log(this.#world.nowMs, `node ${node.index} did not answer #${operations[0]!.id} by its deadline`)
  }

  #request(running: Running, id: number, deadlineMs: number): ClientRequest {
    const { planned, known, requestId, operations } = running
    const { bucket, level } = planned
    const shared = { id, bucket: bucket.name, level, deadlineMs }
    const key = keyBytes(planned.keys[0]!)
    const write = planned.replacesAll ? { replacesAll: true } : { requestId, ...(known && { context: known.context }) }
    switch (planned.kind) {
      case 'getMany':
        return { ...shared, type: 'getMany', keys: planned.keys.map(keyBytes) }
      case 'get': {
        const sessionContext = this.#sessionContexts.get(`${bucket.name}/${planned.keys[0]}`)
        const isPlain = planned.number % 2 === 0
        return { ...shared, type: 'get', key, isPlain, ...(sessionContext === undefined ? {} : { sessionContext }) }
      }
      case 'delete':
        return { ...shared, type: 'delete', key, ...write }
      case 'put': {
        const { value, expiresAtMs } = operations[0]!
        return {
          ...shared,
          type: 'put',
          key,
          ...write,
          value:
            bucket.rule === 'union'
              ? encodeUnion([...(known?.values ?? []), value])
              : encodeValue(value, planned.padding),
          ...(planned.expiresInMs === 0 ? {} : { expiresAt: wallClockBeginsMs + expiresAtMs }),
          ...(planned.ifVersion && known ? { condition: { ifVersion: known.version } } : {}),
          ...(planned.ifAbsent && !planned.replacesAll ? { condition: { ifAbsent: true } } : {}),
        }
      }
    }
  }

  #answered(running: Running, result: Result | undefined): void {
    if (result === undefined || result.status === 'error') {
      const code = result?.code ?? 'no answer'
      this.#failed(running, code, result === undefined || code === 'CASKADE_UNCERTAIN' ? 'uncertain' : 'failed')
      return
    }
    const results: readonly KeyResult[] = result.status === 'many' ? result.results : [result]
    for (const [i, operation] of running.operations.entries()) this.#recordResult(operation, results[i])
    this.#end(running)
  }

  #failed(running: Running, code: string, outcome: 'uncertain' | 'failed'): void {
    if (outcome === 'uncertain') running.mayHaveHappened = true
    if (running.attemptsLeft > 0 && (retriedCodes.has(code) || outcome === 'uncertain')) {
      this.#world.after(20 + this.#random.between(0, 100), () => this.#attempt(running))
      return
    }
    for (const operation of running.operations) {
      operation.outcome = running.mayHaveHappened ? 'uncertain' : 'failed'
      operation.code = code
    }
    this.#end(running)
  }

  /** Stores the answer for one key, and updates the contexts of the session. */
  #recordResult(operation: Operation, result: KeyResult | undefined): void {
    const name = `${operation.bucket.name}/${operation.key}`
    operation.endedAtMs = this.#world.nowMs
    if (result === undefined || result.status === 'error') {
      operation.outcome = 'failed'
      operation.code = result?.code ?? 'no result'
      return
    }
    operation.outcome = 'ok'
    if (operation.kind !== 'get')
      this.#world.reached({ type: 'acknowledged', bucket: operation.bucket, key: operation.key })
    const { rule } = operation.bucket
    if (result.status === 'ok') operation.timestampMs = result.timestampMs
    const listed = result.status === 'ok' ? result.values.flatMap(({ value }) => decodeValue(rule, value)) : []
    // Concurrent unions may contain the same elements.
    const values = rule === 'union' ? [...new Set(listed)] : listed
    if (rule === 'siblings' && values.length > 1) this.#world.situations.add('two-siblings')
    if (operation.kind === 'get') operation.values = values
    // The answer to a write lists all values if there are others. If it is empty, the written value is the only one.
    else if (operation.kind === 'put' && values.length === 0) values.push(operation.value)
    operation.version = result.version
    this.#known.set(name, { context: result.context, version: result.version, values })
    if (operation.kind === 'get' && operation.level !== 'session') return
    const before = this.#sessionContexts.get(name)
    this.#sessionContexts.set(name, before === undefined ? result.context : joinContexts(before, result.context))
  }

  #end({ operations, planned, attemptsLeft, mayHaveHappened }: Running): void {
    const { trace, nowMs } = this.#world
    for (const operation of operations) {
      operation.contested = mayHaveHappened && !planned.replacesAll && attemptsLeft < planned.attempts - 1
      if (operation.outcome !== 'uncertain') operation.endedAtMs = nowMs
      trace.number(operation.id)
    }
    this.#busy = false
    this.start()
  }
}
