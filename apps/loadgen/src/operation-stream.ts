import { type ChooserPlan, type KeyChooser, keyChooser } from './key-chooser.js'
import { Random } from './random.js'
import { insertOperation, scanOperation, type Workload } from './workload.js'

/** A connection's sequence of operations. The fields describe the current operation, and `next` advances them. */
export interface OperationStream {
  kind: number
  /** The first `count` entries are the record numbers of the operation. */
  readonly records: Float64Array
  count: number
  scanLength: number
  next(): void
}

export interface ConnectionPosition {
  index: number
  connections: number
}

/**
 * Generates one connection's operations for the run phase. They depend only on the seed and the connection, not on the
 * server's speed.
 *
 * To keep it that way, a connection never reads another connection's inserts, and the `latest` distribution favours the
 * connection's own newest record. Its nth insert gets the record number `loaded records + n * connections + index`.
 */
export class RunStream implements OperationStream {
  kind = 0
  readonly records: Float64Array
  count = 1
  scanLength = 0
  readonly #workload: Workload
  readonly #chooser: KeyChooser
  readonly #random: Random
  readonly #position: ConnectionPosition
  readonly #loaded: number
  readonly #thresholds: readonly number[]
  #inserted = 0

  constructor(workload: Workload, plan: ChooserPlan, seed: number, position: ConnectionPosition, readBatch: number) {
    this.records = new Float64Array(readBatch)
    this.#workload = workload
    this.#random = new Random(seed, position.index)
    this.#chooser = keyChooser(plan, this.#random)
    this.#position = position
    this.#loaded = plan.count
    let sum = 0
    this.#thresholds = workload.proportions.map((proportion) => {
      sum += proportion
      return sum
    })
  }

  next(): void {
    const u = this.#random.nextFloat()
    let kind = 0
    while (kind < this.#thresholds.length - 1 && u >= this.#thresholds[kind]!) kind++
    this.kind = kind
    this.count = 1
    if (kind === insertOperation) {
      this.records[0] = this.#recordAt(this.#loaded + this.#inserted)
      this.#inserted++
      return
    }
    if (kind === 0) this.count = this.records.length
    for (let i = 0; i < this.count; i++) this.records[i] = this.#choose()
    if (kind === scanOperation) this.scanLength = 1 + this.#random.below(this.#workload.scanLengthMax)
  }

  #choose(): number {
    return this.#recordAt(this.#chooser.next(this.#loaded + this.#inserted))
  }

  #recordAt(index: number): number {
    if (index < this.#loaded) return index
    return this.#loaded + (index - this.#loaded) * this.#position.connections + this.#position.index
  }
}

/**
 * Visits each record once, dividing the records among the connections. The load phase inserts them, and the verify
 * phase reads them.
 */
export class SweepStream implements OperationStream {
  readonly kind: number
  readonly records = new Float64Array(1)
  readonly count = 1
  readonly scanLength = 0
  readonly #step: number
  #record: number

  constructor(kind: number, position: ConnectionPosition) {
    this.kind = kind
    this.#step = position.connections
    this.#record = position.index
  }

  next(): void {
    this.records[0] = this.#record
    this.#record += this.#step
  }

  /** Returns how many of the `records` the connection at `position` visits. */
  static share(records: number, position: ConnectionPosition): number {
    return Math.max(0, Math.ceil((records - position.index) / position.connections))
  }
}
