// These constants must match src/lsm/table/block-layout.ts and table-builder.ts.
export const metaDelete: i32 = 1
export const metaExpires: i32 = 2
export const metaTagShift: i32 = 2
export const metaStamp: i32 = 1 << 6
export const metaCompressed: i32 = 1 << 7
export const kindAndTagMask: i32 = metaDelete | (15 << metaTagShift)

export const blockHeaderBytes: i32 = 10
export const keyBytesMax: i32 = 65_535
/**
 * Minimum size of a large value. Such a value gets its own block, which JavaScript writes, so it need not be in the
 * kernel's memory.
 */
export const longValueBytesMin: i32 = 1 << 20

/** A decoded record: one version of a key. In memory, the stored value directly follows the key. */
@unmanaged
export class Version {
  sequence: i64
  /** Expiry time in Unix milliseconds, or 0 if the record never expires. */
  expiresAt: i64
  /** The record's write time or version, or 0 if it has none. */
  stamp: i64
  key: usize
  keyBytes: i32
  /** Length of the value as stored. It is less than `size`, the uncompressed length, if the value is compressed. */
  storedBytes: i32
  size: i32
  kindAndTag: i32
  /** Number of the input run that the record comes from. */
  run: i32
  dictionary: usize
  dictionaryBytes: i32
  /**
   * Identifies the dictionary of the record's table. Equal dictionaries share an id. 0 for a record from a log segment
   * or an ingest batch.
   */
  dictionaryId: i32
}
