import type { BorrowedBytes, PlacedRecord, RecordLog } from '../interface/record-log.js'

/**
 * Detects use of borrowed bytes (views that are valid only temporarily) after their lifetime. It hands out copies, and
 * `reclaim` overwrites them, so code that keeps a reference fails its tests.
 */
export class Lender {
  #lent: Uint8Array[] = []

  lend(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
    const copy = Buffer.from(bytes.subarray(start, end))
    this.#lent.push(copy)
    return copy
  }

  /** Overwrites all copies handed out so far. */
  reclaim(): void {
    for (const bytes of this.#lent.splice(0)) bytes.fill(0xdb)
  }
}

/**
 * Wraps a log so that each call overwrites the bytes that the previous call returned. Code that keeps such a temporary
 * view then fails its tests.
 */
export function lendingLog(log: RecordLog): RecordLog {
  const lender = new Lender()
  /** Copies a record with one extra byte before it, so that `start` is never 0. */
  const lend = ({ bytes, start, end }: BorrowedBytes): BorrowedBytes => ({
    bytes: lender.lend(bytes, start - 1, end),
    start: 1,
    end: 1 + end - start,
  })
  const reads: Pick<RecordLog, 'read' | 'records'> = {
    read: (position, from, to) => lend(log.read(position, from, to)),
    *records(from): Generator<PlacedRecord> {
      for (const record of log.records(from)) {
        try {
          yield { ...lend(record), place: record.place }
        } finally {
          lender.reclaim()
        }
      }
    },
  }
  return new Proxy(log, {
    get(_, name) {
      const member: unknown = Reflect.get(Object.hasOwn(reads, name) ? reads : log, name)
      if (typeof member !== 'function') return member
      return (...parameters: unknown[]): unknown => {
        if (name !== 'verifyPart') lender.reclaim()
        return member.apply(log, parameters)
      }
    },
  })
}
