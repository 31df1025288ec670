import type { CommandStore } from '@caskade/cluster'
import { databaseOfKey } from '@caskade/engine'
import { type KeyAccess, withRecorder } from '../../../keyspace/key-view.js'
import { withoutDatabasePrefix } from '../../../keyspace/keys.js'
import type { KeylessNode } from '../../command-context.js'
import { latin1 } from '../channels.js'
import type { ExpiryWatch } from './expiry-watch.js'
import { type EventCause, type KeyEvent, keyEvents } from './key-events.js'

/** Estimated memory of a write and its events, besides the key. */
const accessBytes = 100

export interface PublishingNode extends Pick<KeylessNode, 'effects' | 'pubsub'> {
  readonly clock: () => number
}

/** Publishes what commands do to keys, on Redis's channels `__keyspace@…` and `__keyevent@…`. */
export class KeyEventPublisher {
  isOn = false
  #classes = ''
  readonly #node: () => PublishingNode

  constructor(node: () => PublishingNode, classes = '') {
    this.#node = node
    this.select(classes)
  }

  /** `classes`: the letters of `notify-keyspace-events`. */
  protected select(classes: string): void {
    this.#classes = classes
    this.isOn = /[KE]/.test(classes)
  }

  /** The watch that must learn the expiry times of writes to this store. */
  protected watchOf(_store: CommandStore): ExpiryWatch | undefined {
    return undefined
  }

  /** Calls `run`, and publishes the events of what it does with the store: in a cluster, when that is committed. */
  readonly observe = <T>(store: CommandStore, run: (store: CommandStore) => T, cause?: EventCause): T => {
    if (!this.isOn) return run(store)
    const isRead = cause?.command.isWrite === false
    if (isRead && !this.wants('m')) return run(store)
    const record = () => this.#record(store, run, cause)
    // If there is no room for the events, the writes are taken back.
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

  protected wants(letter: string): boolean {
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
