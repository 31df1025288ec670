import type { Snapshot } from '@caskade/engine'
import { AbstractSnapshot } from 'abstract-level'

// The cast is needed because abstract-level's type declares no constructor.
const SnapshotBase = AbstractSnapshot as new (options: object) => AbstractSnapshot

/**
 * The engine snapshot behind `db.snapshot()`. abstract-level calls `_close` once no read uses the snapshot any more.
 */
export class LevelSnapshot extends SnapshotBase {
  readonly snapshot: Snapshot

  constructor(snapshot: Snapshot, options: object) {
    super(options)
    this.snapshot = snapshot
  }

  protected async _close(): Promise<void> {
    this.snapshot.close()
  }
}
