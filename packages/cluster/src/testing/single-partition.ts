import type { Store } from '@caskade/engine'
import { EngineStrongStore } from '../runtime/engine-strong-store.js'
import type { PartitionStore } from '../strong/journal/command-view.js'
import { defaultStrongConfig } from '../strong/journal/strong-deps.js'
import { StrongNode } from '../strong/journal/strong-node.js'
import { ModelJournalStorage } from './model-journal.js'

const fail = (error: unknown) => {
  throw error
}

/** A test fixture with one strong partition, whose sole replica is its leader. The records are kept in `store`. */
export class SinglePartition {
  readonly #node: StrongNode
  readonly #clock: () => number
  #monotonicMs = 0
  #id = 0
  #answered = 0

  constructor(store: Store, clock: () => number) {
    this.#clock = clock
    this.#node = new StrongNode({
      self: 1,
      boot: 1,
      config: defaultStrongConfig,
      storage: new ModelJournalStorage(),
      store: new EngineStrongStore(store, { partitions: 1, onDurable: () => {}, onSyncFailed: fail }),
      isGone: () => false,
      terms: new Map(),
      now: this.#now,
      sink: {
        send: () => {},
        answer: (_, answer) => {
          if (answer === 'ok') this.#answered++
        },
        settled: () => {},
        unfit: () => {},
        storageFailed: fail,
        mayHaveLost: () => {},
        hasLost: () => {},
        damaged: () => {},
        healed: () => {},
      },
    })
    this.#node.adopt(0, [{ term: 1, leader: 1, owners: [1], settled: false }], [], this.#now)
    while (this.#node.status(0)?.leads !== true) this.#tick()
  }

  get #now() {
    return { monotonicMs: this.#monotonicMs, wallMs: this.#clock() }
  }

  #tick(ms = 1): void {
    this.#monotonicMs += ms
    this.#node.tick(this.#now)
  }

  /** Runs a command. Later commands see its writes immediately, but `store` has them only after `endTurn`. */
  run(command: (store: PartitionStore) => void): void {
    command(this.#node.begin(0, this.#now)!)
    this.#node.end(++this.#id, Number.POSITIVE_INFINITY)
  }

  /** Ends the event loop turn, which commits all writes. */
  endTurn(): void {
    // After a clock jump, the commit takes extra event loop turns, because a higher upper bound on timestamps must
    // first be persisted.
    for (let turns = 0; turns < 3 && this.#answered !== this.#id; turns++) this.#tick(20)
    if (this.#answered !== this.#id) throw new Error(`${this.#id - this.#answered} commands have no answer`)
  }
}
