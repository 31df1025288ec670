import { randomStream } from '../world/random-stream.js'
import type { Plan } from './plan.js'

/** The plan must have strong partitions. */
export const withIndexes = (plan: Plan): Plan => ({
  ...plan,
  strong: { ...plan.strong!, indexes: true },
  features: [...plan.features, 'indexes'],
})

/** A third of the runs with strong partitions. */
export const hasIndexes = ({ seed, strong }: Plan): boolean =>
  strong !== undefined && randomStream(seed, 'has indexes').chance(1 / 3)
