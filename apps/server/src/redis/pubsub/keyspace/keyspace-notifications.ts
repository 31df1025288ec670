import type { CommandStore } from '@caskade/cluster'
import type { RecordListener } from '@caskade/cluster/internal'
import { baseStoreOf } from '../../../keyspace/key-view.js'
import type { LocalMember } from '../../../routing/member/local-member.js'
import type { Partitions } from '../../../routing/strong/partitions.js'
import { latin1 } from '../channels.js'
import { type ExpiryNode, ExpiryWatch } from './expiry-watch.js'
import { KeyEventPublisher, type PublishingNode } from './key-event-publisher.js'

/** The value of `notify-keyspace-events`. All nodes adopt the most recently set value. */
export interface NotificationSetting {
  /** The letters of the enabled event classes, as returned by `readEventClasses`. */
  readonly classes: string
  /** Time of the CONFIG SET, in Unix milliseconds, or 0 for this node's startup configuration. */
  readonly setAt: number
}

type NotifyingNode = ExpiryNode &
  PublishingNode & {
    readonly localMember: LocalMember | undefined
    readonly partitions: Pick<Partitions, 'fetchesAllKeys'> | undefined
  }

/**
 * A node's keyspace notifications. Extends the publisher with the cluster-wide `notify-keyspace-events` setting, and
 * with the `expired` and `evicted` events.
 *
 * `RespServer` owns the instance, broadcasts its setting periodically, and passes it the settings of peers. The setting
 * with the latest timestamp wins, so all nodes converge. The `ExpiryWatch` exists only while `expired` events are
 * enabled.
 */
export class KeyspaceNotifications extends KeyEventPublisher {
  setting: NotificationSetting = { classes: '', setAt: 0 }
  readonly #node: () => NotifyingNode
  #expiries: ExpiryWatch | undefined

  constructor(node: () => NotifyingNode) {
    super(node)
    this.#node = node
  }

  /** Applies a CONFIG SET, with a timestamp later than that of the current setting. */
  set(classes: string): void {
    this.adopt({ classes, setAt: Math.max(this.#node().clock(), this.setting.setAt + 1) })
  }

  /** Adopts a setting if it is newer than the current one. Ties are broken by comparing the classes. */
  adopt({ classes, setAt }: NotificationSetting): void {
    if (setAt < this.setting.setAt || (setAt === this.setting.setAt && classes <= this.setting.classes)) return
    const node = this.#node()
    this.setting = { classes, setAt }
    this.select(classes)
    if (this.wants('x')) this.#expiries ??= new ExpiryWatch(node, (key) => this.publish(['x', 'expired', key]))
    else this.stopExpiries()
    if (node.localMember === undefined) return
    node.partitions!.fetchesAllKeys = this.wants('n')
    node.localMember.node.onRecord = this.#expiries && this.#applied
  }

  /**
   * Sends the setting to all peers, provided that it came from CONFIG SET. Call this periodically, so that nodes that
   * start later receive it too.
   */
  async broadcast(): Promise<void> {
    const { localMember } = this.#node()
    const request = { about: 'notifications', ...this.setting }
    if (request.setAt !== 0) await localMember?.peers.callOthers(request, localMember.timeouts.requestTimeoutMs)
  }

  stopExpiries(): void {
    this.#expiries?.stop()
    this.#expiries = undefined
  }

  /**
   * Stops tracking the expiry times of a flushed database's keys, on a standalone node. `undefined` stands for all
   * databases.
   */
  flushed(database: number | undefined): void {
    this.#node().effects.add(() => this.#expiries?.flushed(database))
  }

  evicted(key: Uint8Array, isDirect: boolean): void {
    if (isDirect) this.#expiries?.written(latin1(key), 0, this.#node().clock())
    if (this.wants('e')) this.publish(['e', 'evicted', latin1(key)])
  }

  readonly #applied: RecordListener = (source, start, end, expiresAt, writtenAt) =>
    this.#expiries?.written(latin1(source, start, end), expiresAt, writtenAt)

  /**
   * Returns the tracker of expiry times (`ExpiryWatch`) if `store` writes directly to the local store. Returns
   * `undefined` for replicated writes, because `#applied` reports those to the tracker when this replica applies them.
   */
  protected override watchOf(store: CommandStore): ExpiryWatch | undefined {
    return baseStoreOf(store) === this.#node().store ? this.#expiries : undefined
  }
}
