import { partitionOfSlot } from '@caskade/cluster'
import { slotOfKey } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { type Command, firstScriptKey, keyIndexes } from '../command.js'
import { type PartitionNotes, prefixOf } from '../partition-notes/partition-notes.js'
import type { Script } from './script-cache.js'

/**
 * The sampler inspects each script's first `firstRuns` runs of every second, and then every `thenEvery`th run. That
 * interval is prime, so that callers which alternate regularly are all sampled.
 */
const firstRuns = 16
const thenEvery = 251

/**
 * Samples the keys that scripts use. If a script uses keys of several partitions, the sampler records their prefixes as
 * a warning for the operator (see `PartitionNotes`).
 */
export class KeySampler {
  /** Whether the running script is being sampled, so that its commands must be passed to `observe`. */
  isOn = false
  readonly #notes: PartitionNotes
  /**
   * Partition of the script's first declared key. `undefined` if it declares none, in which case any key that it uses
   * makes it a cross-partition transaction.
   */
  #partition: number | undefined
  #prefix = ''

  constructor(notes: PartitionNotes) {
    this.#notes = notes
  }

  begin({ runs }: Script, args: CommandArguments, keyCount: number, nowMs: number): void {
    if (nowMs - runs.sinceMs >= 1000) {
      runs.sinceMs = nowMs
      runs.count = 0
    }
    this.isOn = ++runs.count <= firstRuns || runs.count % thenEvery === 0
    if (!this.isOn) return
    this.#partition = keyCount === 0 ? undefined : this.#partitionOf(args, firstScriptKey)
    this.#prefix = keyCount === 0 ? '' : prefixOf(args.view(firstScriptKey))
    for (let i = 1; i < keyCount; i++) this.#compare(args, firstScriptKey + i)
  }

  /** Samples the keys of a command that the script calls. The command's arity must have been checked. */
  observe(command: Command, args: CommandArguments): void {
    for (const index of keyIndexes(command, args)) this.#compare(args, index)
  }

  #compare(args: CommandArguments, index: number): void {
    if (!this.isOn || this.#partitionOf(args, index) === this.#partition) return
    this.isOn = false
    if (this.#prefix !== '') this.#notes.add('spanning', this.#prefix)
    this.#notes.add('spanning', prefixOf(args.view(index)) || this.#prefix)
  }

  #partitionOf(args: CommandArguments, index: number): number {
    return partitionOfSlot(slotOfKey(args.bytes, args.start(index), args.end(index)), this.#notes.partitionCount)
  }
}
