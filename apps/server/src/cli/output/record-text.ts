import { JsonScanner, type JsonSlice, textOf } from '../../keyspace/json-scanner.js'

/** A record from an API response. `value` is the JSON text as received. */
export interface RecordText {
  key: string
  value: string
  /** The value, if it is a string. */
  text: string | undefined
  encoding: string | undefined
  /** A collection's type. A collection has `type` and `size` instead of a value. */
  type?: string
  size?: number
  version: number
  expiresAt: number | undefined
}

/** Extracts a record's fields. The value is not parsed, so that large numbers keep all their digits. */
export function recordText(bytes: Buffer, slice: JsonSlice): RecordText {
  const scanner = new JsonScanner(bytes, slice.start, slice.end)
  const record: RecordText = {
    key: '',
    value: '',
    text: undefined,
    encoding: undefined,
    version: 0,
    expiresAt: undefined,
  }
  scanner.object((name) => {
    const valueSlice = scanner.value()
    const raw = bytes.toString('utf8', valueSlice.start, valueSlice.end)
    if (name === 'key') record.key = valueSlice.kind === 'other' ? raw : textOf(bytes, valueSlice)
    else if (name === 'value') {
      record.value = raw
      record.text = valueSlice.kind === 'other' ? undefined : textOf(bytes, valueSlice)
    } else if (name === 'encoding') record.encoding = textOf(bytes, valueSlice)
    else if (name === 'type') record.type = textOf(bytes, valueSlice)
    else if (name === 'size') record.size = Number(raw)
    else if (name === 'version') record.version = Number(raw)
    else if (name === 'expiresAt') record.expiresAt = Number(raw)
  })
  return record
}

export interface PageText {
  items: JsonSlice[]
  cursor: string | undefined
}

/** Extracts the cursor of a JSON response, and the items of its array named `member`. */
export function pageText(bytes: Buffer, member = 'items'): PageText {
  const scanner = new JsonScanner(bytes)
  const page: PageText = { items: [], cursor: undefined }
  scanner.object((name) => {
    if (name === member) scanner.array(() => page.items.push(scanner.value()))
    else if (name === 'cursor') page.cursor = scanner.string()
    else scanner.value()
  })
  return page
}
