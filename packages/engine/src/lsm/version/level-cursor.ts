import type { ScanLoads } from '../scan-loads.js'
import type { AccessPattern } from '../table/table-blocks.js'
import { type DamageGuard, type TableContents, TableCursor } from '../table/table-cursor.js'
import type { LiveTable } from './live-table.js'
import { tableFor } from './table-search.js'

/** A cursor over the concatenated tables of one sorted level, which must not be empty. */
export class LevelCursor extends TableCursor {
  readonly #tables: readonly LiveTable[]
  #at = 0

  constructor(tables: readonly LiveTable[], guard?: DamageGuard, pattern: AccessPattern = 'sequential') {
    super(tables[0]!.reader.contents, pattern, guard)
    this.#tables = tables
  }

  protected override switchToNextTable(step: 1 | -1): boolean {
    return this.#switchToTableAt(this.#at + step)
  }

  #switchToTableAt(at: number): boolean {
    const table = this.#tables[at]
    if (table === undefined) return false
    this.#at = at
    this.switchTable(table.reader.contents)
    return true
  }

  protected override adjacentTable(step: 1 | -1): TableContents | undefined {
    return this.#tables[this.#at + step]?.reader.contents
  }

  override loadSeek(bound: Uint8Array | undefined, loads: ScanLoads): void {
    const { length } = this.#tables
    const at = bound === undefined ? (loads.backward ? length : 0) : tableFor(this.#tables, bound, 0, bound.length)
    if (this.#switchToTableAt(at)) super.loadSeek(bound, loads)
    else if (loads.backward && this.#switchToTableAt(length - 1)) super.loadSeek(undefined, loads)
  }

  override first(): void {
    this.#switchToTableAt(0)
    super.first()
  }

  override last(): void {
    this.#switchToTableAt(this.#tables.length - 1)
    super.last()
  }

  override seek(source: Uint8Array, start: number, end: number): void {
    if (this.#switchToTableAt(tableFor(this.#tables, source, start, end))) super.seek(source, start, end)
    else this.valid = false
  }
}
