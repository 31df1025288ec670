/** What the benchmark tells the probe in a node. Each order is one byte on the node's standard input. */
export const orders = {
  /** Handle the input that has arrived. */
  step: 's',
  /** Answer with the coverage since the last such order. */
  takeCoverage: 'c',
} as const

export type Order = (typeof orders)[keyof typeof orders]
