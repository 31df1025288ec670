import type { RunCommand } from '@caskade/cluster'
import {
  type CompilePattern,
  type LargeRunner,
  type PartitionStore,
  type PrefetchCommands,
  type ReadSharing,
  type RunInPlace,
  writeNothing,
} from '@caskade/cluster/internal'
import { runMemberPageRead, runMembersRead } from '../../keyspace/collection-read.js'
import { Effects } from '../../keyspace/effects.js'
import { commandKind, decodeFence, isRedisCommand } from '../../keyspace/forwarded-command-format.js'
import { runEncodedGarbageStep } from '../../keyspace/garbage-step.js'
import { runIndexWork } from '../../keyspace/index-work.js'
import { inBuckets } from '../../keyspace/key-view.js'
import { runEncoded, runRecordCommand } from '../../keyspace/operations.js'
import type { LocalMember } from '../member/local-member.js'
import { batchVersion } from '../member/published-message-format.js'
import type { KeyObserver } from '../request/key-observer.js'

/** Callbacks into the Redis command layer, which is built on top of the router and so is injected through `serve`. */
export interface CommandServices {
  /** Runs Redis commands at a leader. */
  readonly run: RunCommand
  /** Fast path of `run` for a single forwarded Redis command. */
  readonly runInPlace: RunInPlace
  /** Prefetches the keys of all Redis commands in a peer message. */
  readonly prefetch: PrefetchCommands
  readonly readSharing: Required<ReadSharing>
  readonly largeRunner: LargeRunner
  readonly compilePattern: CompilePattern
  readonly observer: KeyObserver
  /** Delivers a batch of pub/sub messages from another node, and returns the encoded receiver counts. */
  readonly deliver: (batch: Uint8Array) => Uint8Array
}

/** Handles a binary peer request, and returns the response. `bytes` is valid only during the call. */
type RequestHandler = (bytes: Uint8Array, from: number, id: number) => Uint8Array

type Member = Pick<LocalMember, 'node' | 'buckets' | 'peers'>

const noBytes = new Uint8Array()

/**
 * Executes what reaches this node as a leader: commands, whichever node submitted them, and peer requests. The
 * `RunningNode` calls it. A command's side effects run only after its commit.
 */
export class LeaderExecutor {
  /** Defers each command's side effects until its writes are committed. */
  readonly effects = new Effects()
  /** Called after each command that runs at this leader. It may return a function to call after the commit. */
  onExecuted: ((store: PartitionStore) => (() => void) | undefined) | undefined
  /** The store of the command that `runLocally` or `runInPlace` is executing, otherwise `undefined`. */
  runningStore: PartitionStore | undefined
  /** Handlers for the internal commands of other objects, by `commandKind`. They get the partition's own store. */
  readonly commandHandlers = new Map<number, RunCommand>()
  /** Handlers for binary peer requests, by their first byte. JSON requests go to `PeerRequests`. */
  readonly requestHandlers = new Map<number, RequestHandler>()
  #services: CommandServices | undefined
  readonly #localMember: Member

  constructor(localMember: Member) {
    this.#localMember = localMember
  }

  /**
   * Installs the Redis command layer. Call it before the node receives commands. Until then, peer requests get empty
   * responses.
   */
  serve(services: CommandServices): void {
    this.#services = services
  }

  /** Begins to defer the side effects of a command, and returns its view of the store. */
  enterCommand(partitionStore: PartitionStore): PartitionStore {
    this.effects.hold()
    return inBuckets(partitionStore, this.#localMember.buckets)
  }

  /**
   * Schedules a command's deferred side effects to run after its commit. Call it after the command has run, even if it
   * threw.
   */
  leaveCommand(store: PartitionStore): void {
    const effect = this.effects.release()
    const onCommit = this.onExecuted?.(store)
    if (onCommit !== undefined)
      store.afterCommit(() => {
        onCommit()
        effect?.()
      })
    else if (effect !== undefined) store.afterCommit(effect)
  }

  /** Called by the cluster node to execute a command at this leader, whichever node submitted it. */
  readonly runLocally = (partitionStore: PartitionStore, command: Uint8Array, partition: number): Uint8Array => {
    if (command[0] === commandKind.fence) {
      writeNothing(partitionStore)
      return Uint8Array.of(Number(this.#localMember.node.topology!.epoch >= decodeFence(command)))
    }
    if (command[0] === commandKind.indexWork)
      return runIndexWork(partitionStore, command, this.#localMember.node.topology!.catalog?.value)
    if (command[0] === commandKind.members) return runMembersRead(partitionStore, command)
    if (command[0] === commandKind.memberPage) return runMemberPageRead(partitionStore, command)
    if (command[0] === commandKind.garbageStep) return runEncodedGarbageStep(partitionStore, command)
    const handler = this.commandHandlers.get(command[0]!)
    if (handler !== undefined) return handler(partitionStore, command, partition)
    const store = this.enterCommand(partitionStore)
    this.runningStore = partitionStore
    try {
      return command[0]! < commandKind.reads
        ? this.#services!.run(store, command, partition)
        : runRecordCommand(store, command, this.#services!.observer.observe)
    } finally {
      this.runningStore = undefined
      this.leaveCommand(store)
    }
  }

  /**
   * Called by the cluster node as a fast path for a single forwarded Redis command. Returns `undefined` if `runLocally`
   * must execute the command instead.
   */
  readonly runInPlace: RunInPlace = (partitionStore, command, partition) => {
    if (!isRedisCommand(command)) return undefined
    const store = this.enterCommand(partitionStore)
    this.runningStore = partitionStore
    try {
      return this.#services!.runInPlace(store, command, partition)
    } finally {
      this.runningStore = undefined
      this.leaveCommand(store)
    }
  }

  /** Runs a command on a multi-master record that was read before, and returns its reply. The caller holds its effects. */
  runOnFetched(store: Omit<PartitionStore, 'afterCommit'>, command: Uint8Array, partition: number): Uint8Array {
    const { run, observer } = this.#services!
    if (command[0] !== commandKind.operations) return run(store as PartitionStore, command, partition)
    return observer.observe(store, (view) => runEncoded(view, command, store.nowMs))
  }

  /** Lets the cluster node offload commands that are too large for a leader's event loop to a worker thread. */
  readonly largeRunner: LargeRunner = {
    keysOf: (command) => this.#services?.largeRunner.keysOf(command),
    begin: (job, notify) => this.#services!.largeRunner.begin(job, notify),
  }

  /** Lets the cluster node answer identical reads with one forwarded command. */
  readonly readSharing: ReadSharing = {
    accepts: (command) => this.#services?.readSharing.accepts(command) === true,
    onShared: (command, reply, count) => this.#services!.readSharing.onShared(command, reply, count),
  }

  /** Called by the cluster node to prefetch the keys of the commands in a peer message. */
  readonly prefetch: PrefetchCommands = (commands) => this.#services?.prefetch(commands)

  /** Called by the cluster node to compile the key pattern with which a scan filters its results. */
  readonly compilePattern: CompilePattern = (pattern) => this.#services?.compilePattern(pattern)

  /** Called by the cluster node to answer a peer request. An unknown request gets an empty response. */
  readonly handlePeerRequest = (bytes: Uint8Array, from: number, id: number): Uint8Array => {
    if (this.#services === undefined) return noBytes
    if (bytes[0] === batchVersion) return this.#services.deliver(bytes)
    return this.requestHandlers.get(bytes[0]!)?.(bytes, from, id) ?? this.#localMember.peers.answer(bytes) ?? noBytes
  }
}
