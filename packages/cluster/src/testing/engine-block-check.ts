import { openInline, PowerCutStorage } from '@caskade/engine/testing'
import { EngineStrongStore } from '../runtime/engine-strong-store.js'
import { BlockCursor } from '../strong/journal/block-format.js'
import type { StrongStore } from '../strong/journal/journal-storage.js'
import { keyText } from '../strong/journal/pending-writes.js'
import { WriteCursor } from '../strong/journal/write-list.js'

/**
 * Applies the blocks of simulated nodes to an `EngineStrongStore` too, and compares its records with those of the
 * `ModelStrongStore` that the node uses. Only a block's own keys are compared, so all nodes can share one instance.
 */
export class EngineBlockCheck {
  readonly #engine: EngineStrongStore

  private constructor(engine: EngineStrongStore) {
    this.#engine = engine
  }

  static async open(): Promise<EngineBlockCheck> {
    const records = await openInline(new PowerCutStorage({ mapped: true }))
    return new EngineBlockCheck(new EngineStrongStore(records, { partitions: 1, onDurable() {}, onSyncFailed() {} }))
  }

  /** Applies the block that `model` has just applied. Describes the first record that differs, if there is one. */
  differenceAfter(model: StrongStore, bytes: Uint8Array, start: number, end: number): string | undefined {
    this.#engine.applyBlock(bytes, start, end)
    const write = new WriteCursor()
    for (const entry = new BlockCursor().begin(bytes, start, end); entry.next();)
      for (write.begin(bytes, entry.start, entry.end); write.next();) {
        const [stored, expected] = [recordIn(this.#engine, write), recordIn(model, write)]
        const key = JSON.stringify(keyText(bytes, write.keyStart, write.keyEnd))
        if (stored !== expected)
          return `after a block, the engine has ${stored} under ${key}, but the model ${expected}`
      }
    return undefined
  }
}

function recordIn({ records }: StrongStore, { bytes, keyStart, keyEnd }: WriteCursor): string {
  const record = records.borrow(bytes, keyStart, keyEnd)
  if (record === undefined) return 'no record'
  const { expiresAt, tag, stamp } = record
  return JSON.stringify({ value: keyText(record.bytes, record.valueStart, record.valueEnd), expiresAt, tag, stamp })
}
