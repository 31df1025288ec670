import { partitionOfSlot } from '@caskade/cluster'
import { slotOfKey } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { type Command, firstScriptKey, keyIndexes } from '../command.js'
import { type PartitionNotes, prefixOf } from '../partition-notes/partition-notes.js'
import type { Script } from './script-cache.js'

/** Of each script, the first runs in each second are looked at, and then few. A prime, so that callers who take turns are all met. */
const firstRuns = 16
const thenEvery = 251

/** Looks at the names of the keys in some runs of scripts, and notes the prefixes of those that span partitions. */
export class KeySampler {
  /** Whether `observe` wants the commands of the running script. */
  isOn = false
  readonly #notes: PartitionNotes
  /** Of the first declared key. A script without one is a transaction, whichever key it uses. */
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

  /** The command has the right number of arguments. */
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
