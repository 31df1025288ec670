import type { StoreEvent } from '@caskade/engine'

/** Matches the names of an LSM store's data files. */
export const storeFile: RegExp = /^(?:\d{6,}\.(?:sst|log)|MANIFEST-\d{6,}|CURRENT)$/

/** Whether this event of an opening store says that its recovery skips intact writes after a gap in its log. */
export const skipsIntactWrites = ({ name, details }: StoreEvent): boolean =>
  name === 'segment-dropped' || (name === 'tail-cut' && details.hasLaterFrames === 1)
