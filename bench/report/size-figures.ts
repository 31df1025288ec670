// The figures of `caskade size`, from the results of `capacity`, `bulk`, `cluster`, `http` and `memory`.
import { join } from 'node:path'
import { rounded } from '../runner/turns.js'
import { type Row, root, sizeFiguresFile } from './results.js'

export const sizeFiguresPath: string = join(root, sizeFiguresFile)

type Lines = Record<string, { lines: Row[] }>

/** None unless the result has all of them: figures of two machines do not fit together. */
export function sizeFiguresOf({ capacity }: Lines): Record<string, number> {
  const figureOf = (name: string, field: string): number =>
    Number(
      capacity?.lines.find((row) => row.bench === `capacity-${name}` && row.subject === 'caskade' && field in row)?.[
        field
      ],
    )
  const mainUsOf = (name: string): number => rounded(figureOf(`member-${name}`, 'mainUsPerOp'), 1)
  const nodeRecords = figureOf('member-p16', 'keys')
  const addedUs = Math.max(0, mainUsOf('p16') - mainUsOf('few-keys'))
  const figures = {
    pipeline1Us: mainUsOf('p1'),
    pipeline16Us: mainUsOf('p16'),
    pipeline64Us: mainUsOf('p64'),
    nodeRecords,
    tenfoldUs: rounded(addedUs / Math.log10(nodeRecords / figureOf('member-few-keys', 'keys'))),
    recordUs: figureOf('background', 'threadsUsPerRecord'),
  }
  return Object.values(figures).some(Number.isNaN) ? {} : figures
}

/** The share of a core for each load, and what a single HTTP request costs. None if a load has passed no trial. */
export function loadFiguresOf({ 'capacity-loads': loads }: Lines): Record<string, number> {
  const rowOf = (name: string, subject: string): Row | undefined =>
    loads?.lines.find((row) => row.bench === `capacity-${name}` && row.subject === subject)
  const shareOf = (load: string): number => Number(rowOf('below-10-ms', `${load}, a dead peer`)?.coreShare)
  const figures = {
    pipelineShare: shareOf('strong, pipelines'),
    singleShare: shareOf('strong, single HTTP requests'),
    bucketPipelineShare: shareOf('multi-master, pipelines'),
    bucketSingleShare: shareOf('multi-master, single HTTP requests'),
    httpSingleTimes: Number(rowOf('request', 'strong')?.cpuTimes),
    bucketHttpSingleTimes: Number(rowOf('request', 'multi-master')?.cpuTimes),
  }
  return Object.values(figures).every((figure) => figure > 0) ? figures : {}
}

export function bulkFiguresOf({ bulk }: Lines): Record<string, number> {
  if (bulk === undefined) return {}
  const usOf = (name: string, field: string): number => Number(bulk.lines.find((row) => row.bench === name)![field])
  return {
    backupNodesUs: usOf('backup', 'nodesUsPerKey'),
    backupCommandUs: usOf('backup', 'commandUsPerKey'),
    restoreNodesUs: usOf('restore', 'nodesUsPerKey'),
    restoreCommandUs: usOf('restore', 'commandUsPerKey'),
    // The fourth node gets three quarters of the keys.
    copyUs: rounded(usOf('fourth node', 'nodesUsPerKey') / 0.75),
  }
}

/** Of a multi-master bucket: its CPU time for an operation relative to a strong one in the same run, and for work over all keys. */
export function bucketFiguresOf({
  'cluster-buckets': requests,
  'bulk-multi-master': bulk,
}: Lines): Record<string, number> {
  const timesAt = (pipeline: number): number =>
    Number(
      requests?.lines.find(
        ({ bench, bestPeer }) =>
          bench === `cluster-multi-master-p${pipeline}` && bestPeer === `cluster-strong-p${pipeline}`,
      )?.cpuTimes,
    )
  const usOf = (name: string, field: string): number => Number(bulk?.lines.find((row) => row.bench === name)?.[field])
  const figures = {
    bucketPipeline1Times: timesAt(1),
    bucketPipeline16Times: timesAt(16),
    bucketPipeline64Times: timesAt(64),
    bucketBackupNodesUs: usOf('backup', 'nodesUsPerKey'),
    bucketBackupCommandUs: usOf('backup', 'commandUsPerKey'),
    bucketRestoreNodesUs: usOf('restore', 'nodesUsPerKey'),
    bucketRestoreCommandUs: usOf('restore', 'commandUsPerKey'),
    bucketCopyUs: usOf('lost disk', 'nodesUsPerKey'),
  }
  return Object.fromEntries(Object.entries(figures).filter(([, figure]) => !Number.isNaN(figure)))
}

/** What requests to any node and HTTP batches cost, each relative to its baseline in the same run. */
export function requestFiguresOf({ cluster, http }: Lines): Record<string, number> {
  const timesOf = (result: Lines[string] | undefined, name: string, baseline: string): number =>
    Number(result?.lines.find(({ bench, bestPeer }) => bench === name && bestPeer === baseline)?.cpuTimes)
  const anyNodeTimesAt = (pipeline: number): number =>
    timesOf(cluster, `cluster-strong-p${pipeline}-any`, `cluster-strong-p${pipeline}`)
  const figures = {
    anyNodePipeline1Times: anyNodeTimesAt(1),
    anyNodePipeline16Times: anyNodeTimesAt(16),
    anyNodePipeline64Times: anyNodeTimesAt(64),
    httpBatchTimes: timesOf(http, 'strong-batch', 'strong-pipeline'),
    bucketHttpBatchTimes: timesOf(http, 'lww-batch', 'lww-pipeline'),
  }
  return Object.fromEntries(Object.entries(figures).filter(([, figure]) => !Number.isNaN(figure)))
}

/** What an operation costs beyond memory. */
function memoryFiguresOf({ memory }: Lines): Record<string, number> {
  const figures: Record<string, number> = {}
  for (const [part, share] of Object.entries({ quarter: 4, half: 2 }))
    for (const keys of ['Uniform', 'Zipf']) {
      const bench = `memory-1/${share}-${keys.toLowerCase()}`
      const row = memory?.lines.find((row) => row.bench === bench && row.subject === 'caskade-lsm' && 'readKib' in row)
      if (row === undefined) return {}
      // More memory never costs more time.
      figures[`${part}${keys}Us`] = Math.min(Number(row.cpuUsPerOp), figures[`quarter${keys}Us`] ?? Infinity)
      figures[`${part}${keys}Kib`] = Number(row.readKib)
    }
  return figures
}

/** `source`: the text at `sizeFiguresPath`. */
export function withSizeFigures(source: string, results: Lines): string {
  const figures = {
    ...sizeFiguresOf(results),
    ...bulkFiguresOf(results),
    ...bucketFiguresOf(results),
    ...requestFiguresOf(results),
    ...loadFiguresOf(results),
    ...memoryFiguresOf(results),
  }
  return source.replace(/^ {2}(\w+): ([\d.]+),$/gm, (_, name, old) => `  ${name}: ${figures[name] ?? old},`)
}
