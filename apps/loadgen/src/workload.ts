import type { Distribution } from './key-chooser.js'

/** The operation types. Elsewhere, an operation's `kind` is an index into this array. */
export const operationNames = ['read', 'update', 'insert', 'scan', 'read-modify-write'] as const
export const readOperation = 0
export const insertOperation = 2
export const scanOperation = 3
export const readModifyWriteOperation = 4

/** A YCSB-style workload: the operation mix, key distribution and record size. */
export interface Workload {
  /** The value of `--workload` that selects the workload: `a` to `f`, or `mix-70-30`. */
  name: string
  /** Short description for reports, such as "update heavy". */
  title: string
  /** Fraction of the operations that are of each type. The fractions add up to 1. */
  proportions: readonly [read: number, update: number, insert: number, scan: number, readModifyWrite: number]
  /**
   * How operations choose their records (`--distribution`).
   * @default 'zipfian', but 'latest' for workload `d` and 'uniform' for `mix-70-30`
   */
  distribution: Distribution
  /**
   * Number of fields in a record, which are stored together as one value (`--field-count`).
   * @default 10, or 1 for `mix-70-30`
   */
  fieldCount: number
  /**
   * Size of each field in bytes (`--field-bytes`).
   * @default 100
   */
  fieldBytes: number
  /**
   * Maximum number of records in a scan (`--scan-length-max`). Lengths are uniformly distributed from 1 to this
   * maximum.
   * @default 100
   */
  scanLengthMax: number
}

const ycsb = { distribution: 'zipfian', fieldCount: 10, fieldBytes: 100, scanLengthMax: 100 } as const

/**
 * The core workloads of YCSB (Cooper et al., "Benchmarking Cloud Serving Systems with YCSB", 2010), plus `mix-70-30`.
 */
export const workloads: readonly Workload[] = [
  { ...ycsb, name: 'a', title: 'update heavy', proportions: [0.5, 0.5, 0, 0, 0] },
  { ...ycsb, name: 'b', title: 'read mostly', proportions: [0.95, 0.05, 0, 0, 0] },
  { ...ycsb, name: 'c', title: 'read only', proportions: [1, 0, 0, 0, 0] },
  { ...ycsb, name: 'd', title: 'read latest', proportions: [0.95, 0, 0.05, 0, 0], distribution: 'latest' },
  { ...ycsb, name: 'e', title: 'short ranges', proportions: [0, 0, 0.05, 0.95, 0] },
  { ...ycsb, name: 'f', title: 'read-modify-write', proportions: [0.5, 0, 0, 0, 0.5] },
  {
    ...ycsb,
    name: 'mix-70-30',
    title: '70 % reads, 30 % writes of 100 bytes',
    proportions: [0.7, 0.3, 0, 0, 0],
    distribution: 'uniform',
    fieldCount: 1,
  },
]

/** Looks up a workload by a name such as `a`, `A`, `ycsb-a` or `mix-70-30`. */
export function workloadNamed(name: string): Workload | undefined {
  const normalized = name.toLowerCase().replace(/^(ycsb|workload)-?/, '')
  return workloads.find((workload) => workload.name === normalized)
}

/** Returns a workload's name in results, such as `ycsb-a` or `mix-70-30`. */
export function benchName(workload: Workload): string {
  return workload.name.length === 1 ? `ycsb-${workload.name}` : workload.name
}
