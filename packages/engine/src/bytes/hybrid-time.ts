/**
 * A hybrid time (hybrid logical clock timestamp) is one integer: milliseconds since 2020, followed by a 12-bit counter.
 * JavaScript numbers represent it exactly until 2089. A cluster uses hybrid times as record versions.
 *
 * Each record stores one number about its write, the *stamp*. A stamp of 0 means none. Below 2^48 it is the write time
 * in Unix milliseconds. From 2^48 on it is the record's version, which contains the write time.
 */
const epochMs = Date.UTC(2020, 0)
const counterValues = 4096

/** Smallest version that can be assigned to a record. As a hybrid time, it falls in March 2022. */
export const versionMin = 2 ** 48
/** Largest version that can be assigned to a record. */
export const versionMax = Number.MAX_SAFE_INTEGER

/** Converts Unix milliseconds to a hybrid time with a counter of 0. */
export const hybridTimeOf = (wallMs: number): number => (Math.floor(wallMs) - epochMs) * counterValues

/** Converts a hybrid time to Unix milliseconds. */
export const wallMsOf = (hybridTime: number): number => Math.floor(hybridTime / counterValues) + epochMs

/**
 * Returns a record's version: the one that its writer assigned (stored in `stamp`), or else its sequence number.
 * Sequence numbers are lower than all assigned versions. Returns 0 if `record` is `undefined`.
 */
export function versionOf(record: { readonly stamp: number; readonly sequence: number } | undefined): number {
  if (record === undefined) return 0
  return record.stamp < versionMin ? record.sequence : record.stamp
}

/** Returns a record's write time in Unix milliseconds, or 0 if it is unknown. */
export const writtenAtOf = ({ stamp }: { readonly stamp: number }): number =>
  stamp < versionMin ? stamp : wallMsOf(stamp)

/**
 * Returns the value of a record's `stamp` field: the version if the writer assigned one, and otherwise the write time.
 * `versionOf` and `writtenAtOf` decode that field.
 */
export const stampOf = ({ version, writtenAt }: { readonly version: number; readonly writtenAt: number }): number =>
  version < versionMin ? writtenAt : version
