import type { KeyResult } from '../port/result.js'
import type { Bucket } from '../port/topology.js'
import type { Context } from '../record/context-format.js'
import { PendingRequest } from './request-table.js'
import type { Route } from './route.js'

/** An open `getMany`. Each of its keys is read by a `PendingGet`. */
export interface Batch {
  readonly id: number
  readonly results: KeyResult[]
  left: number
}

const noKey = new Uint8Array(0)

/** An open read. Bit i of each mask stands for `route.members[i]`. */
export class PendingGet extends PendingRequest {
  id = 0
  /** If set, the result belongs to this batch, at index `position`. */
  batch: Batch | undefined
  position = 0
  bucket!: Bucket
  key: Uint8Array = noKey
  partition = 0
  route!: Route
  r = 0
  deadlineMs = 0
  /** For the level `session`: the contexts that the answer must cover. */
  session: readonly Context[] | undefined
  /** The latest time up to which the partition is known to be repaired, from the answers of the owners. */
  repairedMs = 0

  asked = 0
  answered = 0
  /** Those that were asked and cannot give a useful answer, for example because of damage or a full queue. */
  failed = 0
  /** Those of `failed` whose own record is unreadable. */
  damaged = 0
  /** The records that members have answered: views of frames. */
  readonly records: (Uint8Array | undefined)[] = []
  readonly askedAtMs: number[] = []
  /** The answer of this node counts once this ticket is durable. 0: it does not wait. */
  localTicket = 0
  hedgeDelayMs = 0

  /** The merge of all answers. Set during the write-back. */
  merged: Uint8Array | undefined
  /** Those that are known to have `merged`, durably. */
  holders = 0
  /** This node has `merged` once this ticket is durable. 0: it does not wait. */
  ownWriteTicket = 0

  reset(route: Route): void {
    this.route = route
    this.asked = 0
    this.answered = 0
    this.failed = 0
    this.damaged = 0
    this.repairedMs = 0
    this.#forgetRecords()
    this.localTicket = 0
    this.merged = undefined
    this.holders = 0
    this.ownWriteTicket = 0
  }

  /** Drops references, so that the memory can be freed. */
  clear(): void {
    this.batch = undefined
    this.session = undefined
    this.key = noKey
    this.#forgetRecords()
    this.merged = undefined
  }

  /** Overwrites the entries instead of setting `length`, which is slower. */
  #forgetRecords(): void {
    for (let i = 0; i < this.records.length; i++) this.records[i] = undefined
  }
}
