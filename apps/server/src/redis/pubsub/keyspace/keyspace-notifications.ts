import type { CommandStore, RecordListener } from '@caskade/cluster'
import { baseStoreOf } from '../../../keyspace/key-view.js'
import type { Partitions } from '../../../routing/partitions.js'
import { latin1 } from '../channels.js'
import { type ExpiryNode, ExpiryWatch } from './expiry-watch.js'
import { KeyEventPublisher, type PublishingNode } from './key-event-publisher.js'

/** The value of `notify-keyspace-events`. All nodes take the latest one. */
export interface NotificationSetting {
  /** See `readEventClasses`. */
  readonly classes: string
  /** When CONFIG SET made it. 0: it is from the start of this node. */
  readonly setAt: number
}

type NotifyingNode = ExpiryNode & PublishingNode & { readonly partitions: Partitions | undefined }

/** The keyspace notifications of a node: adds their cluster-wide setting, and the events of expiry and eviction. */
export class KeyspaceNotifications extends KeyEventPublisher {
  setting: NotificationSetting = { classes: '', setAt: 0 }
  readonly #node: () => NotifyingNode
  #expiries: ExpiryWatch | undefined

  constructor(node: () => NotifyingNode) {
    super(node)
    this.#node = node
  }

  /** CONFIG SET. */
  set(classes: string): void {
    this.adopt({ classes, setAt: Math.max(this.#node().clock(), this.setting.setAt + 1) })
  }

  /** Takes the setting if it is later than the present one. */
  adopt({ classes, setAt }: NotificationSetting): void {
    if (setAt < this.setting.setAt || (setAt === this.setting.setAt && classes <= this.setting.classes)) return
    const node = this.#node()
    this.setting = { classes, setAt }
    this.select(classes)
    if (this.wants('x')) this.#expiries ??= new ExpiryWatch(node, (key) => this.publish(['x', 'expired', key]))
    else this.stopExpiries()
    if (node.partitions === undefined) return
    node.partitions.fetchesAllKeys = this.wants('n')
    node.partitions.node.onRecord = this.#expiries && this.#applied
  }

  /** Tells the other nodes what CONFIG SET has set. Call it again and again, for nodes that start later. */
  async broadcast(): Promise<void> {
    const { partitions } = this.#node()
    const request = { about: 'notifications', ...this.setting }
    if (request.setAt !== 0) await partitions?.callOthers(request, partitions.requestTimeoutMs)
  }

  stopExpiries(): void {
    this.#expiries?.stop()
    this.#expiries = undefined
  }

  /** At a node alone. `undefined`: all databases. */
  flushed(database: number | undefined): void {
    this.#node().effects.add(() => this.#expiries?.flushed(database))
  }

  evicted(key: Uint8Array, isDirect: boolean): void {
    if (isDirect) this.#expiries?.written(latin1(key), 0, this.#node().clock())
    if (this.wants('e')) this.publish(['e', 'evicted', latin1(key)])
  }

  readonly #applied: RecordListener = (source, start, end, expiresAt, writtenAt) =>
    this.#expiries?.written(latin1(source, start, end), expiresAt, writtenAt)

  /** Writes that go through a journal are noted by each owner when it applies them. */
  protected override watchOf(store: CommandStore): ExpiryWatch | undefined {
    return baseStoreOf(store) === this.#node().store ? this.#expiries : undefined
  }
}
