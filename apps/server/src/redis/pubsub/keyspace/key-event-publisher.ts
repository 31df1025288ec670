import type { CommandStore } from '@caskade/cluster'
import { databaseOfKey } from '@caskade/engine'
import { type KeyAccess, withRecorder } from '../../../keyspace/key-view.js'
import { withoutDatabasePrefix } from '../../../keyspace/keys.js'
import type { KeylessNode } from '../../command-context.js'
import { latin1 } from '../channels.js'
import type { ExpiryWatch } from './expiry-watch.js'
import { type EventCause, type KeyEvent, keyEvents } from './key-events.js'

/** Estimated memory overhead of a write and its events, excluding the key. */
const accessBytes = 100

export interface PublishingNode extends Pick<KeylessNode, 'effects' | 'pubsub'> {
  readonly clock: () => number
}

/**
 * Publishes keyspace events on Redis's `__keyspace@…` and `__keyevent@…` channels.
 *
 * Command handlers run through `observe`, which records their key accesses and defers the resulting events until the
 * writes commit. The worker thread for offloaded commands uses this class directly, and a node uses the subclass
 * `KeyspaceNotifications`.
 */
export class KeyEventPublisher {
  isOn = false
  #classes = ''
  readonly #node: () => PublishingNode

  constructor(node: () => PublishingNode, classes = '') {
    this.#node = node
    this.select(classes)
  }

  /** Enables the event classes given as the letters of `notify-keyspace-events`. */
  protected select(classes: string): void {
    this.#classes = classes
    this.isOn = /[KE]/.test(classes)
  }

  /** Returns the `ExpiryWatch`, if any, that must be told of writes to this store in order to emit `expired` events. */
  protected watchOf(_store: CommandStore): ExpiryWatch | undefined {
    return undefined
  }

  /**
   * Calls `run`, and publishes the events for its store accesses. In a cluster, the events are published once the
   * writes commit.
   */
  readonly observe = <T>(store: CommandStore, run: (store: CommandStore) => T, cause?: EventCause): T => {
    if (!this.isOn) return run(store)
    const isRead = cause?.command.isWrite === false
    if (isRead && !this.wants('m')) return run(store)
    const record = () => this.#record(store, run, cause)
    // Run atomically, so that the writes are rolled back if their events exceed the memory limit.
    return this.#node().effects.atomic(isRead ? record : () => store.atomic(record))
  }

  #record<T>(store: CommandStore, run: (store: CommandStore) => T, cause: EventCause | undefined): T {
    const { effects, clock } = this.#node()
    const now = clock()
    const accesses: KeyAccess[] = []
    const result = run(withRecorder(store, { accesses, readsBeforePut: this.wants('n') }))
    const events = keyEvents(accesses, cause).filter(([letter]) => this.wants(letter))
    const watch = this.watchOf(store)
    const writes = watch === undefined ? [] : accesses.filter(({ kind }) => kind !== 'miss' && kind !== 'event')
    if (events.length + writes.length === 0) return result
    const bytes = accesses.reduce((sum, { key }) => sum + key.length + accessBytes, 0)
    effects.add(() => {
      for (const { key, expiresAt } of writes) watch!.written(key, expiresAt, now)
      for (const event of events) this.publish(event)
    }, bytes)
    return result
  }

  /** Whether the event class with this letter is enabled. */
  wants(letter: string): boolean {
    return this.isOn && this.#classes.includes(letter)
  }

  protected publish([, name, stored]: KeyEvent): void {
    const bytes = Buffer.from(stored, 'latin1')
    const database = databaseOfKey(bytes)
    if (database < 0) return
    const key = withoutDatabasePrefix(database, bytes)
    const publish = (channel: string, payload: Uint8Array) =>
      this.#node().pubsub.publish({ isSharded: false, channel: Buffer.from(channel, 'latin1'), payload })
    if (this.wants('K')) publish(`__keyspace@${database}__:${latin1(key)}`, Buffer.from(name))
    if (this.wants('E')) publish(`__keyevent@${database}__:${name}`, key)
  }
}
