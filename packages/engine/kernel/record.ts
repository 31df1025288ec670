// The constants are those of src/lsm/table/block-layout.ts and table-builder.ts.
export const metaDelete: i32 = 1
export const metaExpires: i32 = 2
export const metaTagShift: i32 = 2
export const metaStamp: i32 = 1 << 6
export const metaCompressed: i32 = 1 << 7
export const kindAndTagMask: i32 = metaDelete | (15 << metaTagShift)

export const blockHeaderBytes: i32 = 10
export const keyBytesMax: i32 = 65_535
/** A value of this size or more has a block of its own, which JavaScript writes. It need not be in the kernel's memory. */
export const longValueBytesMin: i32 = 1 << 20

/** One version of a key. Its value follows its key in memory. */
@unmanaged
export class Version {
  sequence: i64
  /** 0: never. */
  expiresAt: i64
  /** 0: none. */
  stamp: i64
  key: usize
  keyBytes: i32
  /** Less than `size`: the value is compressed. */
  storedBytes: i32
  size: i32
  kindAndTag: i32
  /** The number of the input that it comes from. */
  run: i32
  dictionary: usize
  dictionaryBytes: i32
  /** Equal dictionaries have the same one. 0: it comes from a segment. */
  dictionaryId: i32
}
