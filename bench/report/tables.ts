import { tableReadsHeading } from '../runner/table-reads.js'

/**
 * The heading of each column, by the field that it shows. A table has the rows that have all its fields, and whose
 * "BENCH SUBJECT" matches `only`. In a comparison, `own` and `peer` are the two rows that it compares. `1/FIELD` is the
 * inverse, for fields that compare costs: on the page, a higher ratio is always better.
 */
export type Table = Record<string, string | RegExp> & { only?: RegExp }

const versus = (field: string, heading: string, only: RegExp, ratio = 'ratio'): Table => {
  return {
    only,
    bench: heading,
    [`own.${field}`]: 'Caskade',
    [`peer.${field}`]: 'peer',
    bestPeer: 'name of the peer',
    [ratio]: 'ratio',
  }
}
const ofStore = (field: string, heading: string, only: RegExp): Table => ({
  subject: 'store',
  ...versus(field, heading, only),
})
const overAllKeys: Table = {
  bench: 'operation',
  keys: 'keys',
  wallSeconds: 'time',
  nodesUsPerKey: 'CPU per key: nodes',
  commandUsPerKey: 'command',
  nodeRssBytes: 'memory: node',
  commandRssBytes: 'command',
}
const costs: Table = { bench: 'workload', subject: 'setting', cpuUs: 'CPU time', bestPeer: 'baseline', ratio: 'ratio' }
const rate: Table = { bench: 'workload', opsPerSec: 'per second' }
/** A table of its own, because the rows of peers and of older results lack the field. */
const tableReads: Table = { bench: 'workload', tableReadPercent: tableReadsHeading }
/** For a run without any peer. */
export const rates: Table = { subject: 'subject', ...rate }

/** By the name of a result. A variant such as `cluster-10` that has no entry has the tables of its benchmark. */
export const tables: Record<string, Table[]> = {
  embed: [versus('cpuUsPerOp', 'CPU time', /./)],
  peers: [
    ofStore('opsPerSec', 'per second', /^(put|put-sync|get-present|get-absent|scan-full|mix-70-30) .*lsm/),
    ofStore('opsPerSec', 'per second', /^(put|get-present|mix-70-30) .*bitcask/),
    ofStore('maxUs', 'cost', /^reopen/),
    ofStore('diskBytes', 'cost', /^disk/),
    ofStore('rssBytes', 'cost', /^memory/),
    { only: /^(get-present|mix-70-30) /, subject: 'store', ...tableReads },
  ],
  workloads: [ofStore('cpuUsPerOp', 'workload', /^short-/), ofStore('opsPerSec', 'workload', /^put-sync/)],
  memory: [
    {
      bench: 'memory and keys',
      subject: 'store',
      readKib: 'KiB read',
      cpuUsPerOp: 'CPU time',
      opsPerSec: 'per second',
      p99Us: 'p99',
    },
  ],
  cold: [
    {
      bench: 'workload',
      subject: 'store',
      readKib: 'KiB read',
      loopFaults: 'faults on the event loop',
      maxUs: 'longest stall',
      opsPerSec: 'per second',
    },
  ],
  disk: [
    {
      bench: 'live data',
      subject: 'store',
      peakBytes: 'peak',
      idleBytes: 'idle',
      mibPerSecond: 'MiB per second',
      amplification: 'write amplification',
    },
  ],
  native: [versus('opsPerSec', 'per second', /./)],
  large: [
    { ...rate, p99Us: 'p99', rssBytes: 'memory', diskBytes: 'disk' },
    { bench: 'workload', maxUs: 'longest' },
  ],
  bitcask: [
    { bench: 'workload', maxUs: 'longest' },
    { ...rate, bytesPerKey: 'bytes per key' },
    { ...rate, diskRatio: 'disk per live byte', diskRatioMax: 'at most' },
  ],
  deletions: [
    { keys: 'keys', liveMb: 'live data, MB', tablesMb: 'tables, MB', logMb: 'log, MB' },
    { subject: 'queue', earlyUs: 'job at first', jobs: 'after jobs', lateUs: 'job then', times: 'times' },
  ],
  compaction: [
    { bench: 'workload', subject: 'store', cpuUsPerRecord: 'CPU time per record' },
    { bench: 'workload', subject: 'store', openUs: 'until the first read' },
    { only: /^compaction-/, bench: 'workload', bestPeer: 'baseline', ratio: 'ratio' },
    {
      keys: 'keys',
      rewritesPerWrite: 'write amplification',
      backgroundUsPerRecord: 'background per record',
      operationUs: 'an operation',
      longestTurnMs: 'longest event loop delay',
    },
  ],
  scan: [{ round: 'round', medianMs: 'median step', p99Ms: 'p99', longestMs: 'longest' }],
  work: [{ bench: 'workload', tokens: 'tokens per key' }],
  indexes: [{ records: 'records', workload: 'workload', caskadeUs: 'Caskade', sqliteUs: 'SQLite', ratio: 'ratio' }],
  'bucket-indexes': [
    { bench: 'workload', cpuUs: 'CPU time', baseline: 'compared with', baselineUs: 'its CPU time', cpuTimes: 'times' },
  ],
  'bucket-indexes-large': [
    {
      records: 'records',
      wallSeconds: 'build',
      cpuUsPerRecord: 'CPU time per record and replica',
      beforeBytes: 'memory of a node: before',
      peakBytes: 'peak',
    },
    { bench: 'workload', writesPerSec: 'writes per second', p50Us: 'p50', p99Us: 'p99' },
  ],
  redis: [
    { ...versus('opsPerSec', 'requests per second', /./), 'own.p99Us': 'p99: Caskade', 'peer.p99Us': 'p99: peer' },
    versus('p50Us', 'measure', /start /),
    versus('rssBytes', 'measure', /idle/),
    tableReads,
  ],
  'redis-collections': [
    { only: /geometric-mean/, bench: 'workload', subject: 'server', bestPeer: 'baseline', ratio: 'ratio' },
  ],
  holds: [
    { subject: 'server', ...versus('heldMs', 'longest wait', /./) },
    { only: /^(?:HGETALL|.UNIONSTORE|RENAME) /, subject: 'server', bench: 'command', replyMs: 'until the reply' },
  ],
  jobs: [{ subject: 'server', jobsPerSecond: 'jobs per second', cpuUs: 'CPU time of the server', ratio: 'ratio' }],
  'round-trips': [
    {
      subject: 'server',
      phase: 'phase',
      call: 'call',
      p50Us: 'latency',
      peerP50Us: 'Redis',
      ratio: 'ratio',
      cpuUs: 'CPU time',
      peerCpuUs: 'Redis',
      cpuRatio: 'ratio',
    },
    {
      only: /caskade-/,
      subject: 'server',
      phase: 'phase',
      call: 'call',
      plainTimes: 'times the latency of `LPUSH` plus `RPOP`',
      plainCpuTimes: 'times their CPU time',
    },
  ],
  collections: [
    { bench: 'workload', members: 'members', pageBytes: 'page', cpuUs: 'CPU time', bytes: 'bytes written' },
  ],
  client: [{ only: /-256 /, subject: 'client', ...rate, serverCpuUsPerOp: 'CPU time of the nodes' }],
  http: [
    {
      'own.servers': 'servers',
      'own.requests': 'requests',
      baseline: 'baseline',
      cpuTimes: 'times its CPU time',
    },
    { servers: 'servers', requests: 'requests', tableReadPercent: tableReadsHeading },
  ],
  cluster: [
    {
      only: /^(?!.*-any)/,
      bench: 'workload',
      'own.opsPerSec': 'per second',
      'own.cpuUsPerOp': 'CPU time',
      bestPeer: 'peer',
      'peer.opsPerSec': 'per second',
      'peer.cpuUsPerOp': 'CPU time',
      cpuRatio: 'ratio by CPU time',
    },
    { only: /-any/, bench: 'workload', cpuTimes: 'times the CPU time at the leaders' },
    tableReads,
  ],
  'cluster-buckets': [
    { only: /^(?!.*-hot)/, bench: 'workload', cpuTimes: 'times the CPU time of a strong bucket' },
    { only: /^(?!.*-hot)/, ...tableReads },
  ],
  'cluster-conditions': [
    {
      bench: 'workload',
      readUs: 'read',
      writeUs: 'write',
      conditionalUs: 'conditional write',
      cpuTimes: 'times their sum',
    },
    tableReads,
  ],
  'cluster-counters': [
    { bench: 'workload', opsPerSec: 'per second', cpuUsPerOp: 'CPU time' },
    { bench: 'workload', bestPeer: 'compared with', ratio: 'times the rate', cpuTimes: 'times the CPU time' },
  ],
  'cluster-replicas': [
    { bench: 'cluster', cpuTimes: 'times the CPU time of a standalone node' },
    { bench: 'cluster', tableReadPercent: tableReadsHeading },
  ],
  capacity: [
    { only: /member-p/, subject: 'server', ...rate, mainUsPerOp: 'main thread', cpuUsPerOp: 'all threads' },
    {
      only: /below-10-ms/,
      subject: 'server',
      opsPerSec: 'per second with p99 below 10 ms',
      share: 'share of the highest rate',
    },
    { only: /alone|member|below-10-ms/, subject: 'server', ...tableReads },
  ],
  'capacity-loads': [
    {
      only: /below-10-ms/,
      subject: 'load',
      highestPerSec: 'highest rate',
      opsPerSec: 'per second with p99 below 10 ms',
      share: 'share of the highest rate',
      coreShare: 'share of a core',
    },
    { only: /request/, subject: 'single HTTP request', cpuUsPerOp: 'CPU time', cpuTimes: 'times a Redis command' },
    { subject: 'load', cause: 'cause', slowPercent: '% of requests above 10 ms' },
  ],
  steady: [
    { ...rate, keys: 'keys', mainUsPerOp: 'main thread' },
    {
      isSteady: 'steady',
      rewritesPerWrite: 'write amplification',
      threadsUsPerOp: 'other threads per operation',
      threadsUsPerRecord: 'for a written record',
    },
    {
      memtableBytes: 'memtable',
      rssBytes: 'memory, at most',
      anonymousBytes: 'without mapped files',
      tableBytes: 'tables',
      diskBytes: 'disk, at most',
    },
  ],
  scale: [
    { bench: 'workload', keys: 'keys', cpuUsPerOp: 'CPU time', networkBytesPerOp: 'network', rssBytes: 'largest node' },
    { ...rate, mainUsPerOp: 'main threads' },
    { n: 'keys', tableBytesPerKey: 'tables per key, all replicas' },
    { n: 'keys of the restarted node', answersSeconds: 'until it answers' },
    { only: /copying/, n: 'records copied', opsPerSec: 'per second', cpuUsPerOp: 'CPU time' },
  ],
  grow: [
    {
      bench: 'nodes',
      seconds: 'seconds',
      timesLeast: 'bytes moved, times the minimum',
      'before.p99Us': 'p99 before',
      'during.p99Us': 'meanwhile',
    },
  ],
  heal: [
    {
      damaged: 'damaged',
      storeBytes: 'tables of the node',
      movedBytes: 'sent',
      movedPercent: '% of the tables',
      recordsWritten: 'records erased or written',
      seconds: 'seconds',
    },
  ],
  billion: [
    { keys: 'keys', tookSeconds: 'ingest', cpuSeconds: 'CPU time', anonymousBytes: 'memory', diskBytes: 'disk' },
    { subject: 'start', readySeconds: 'until the first reply', cpuSeconds: 'CPU time' },
    { subject: 'load', opsPerSec: 'per second', cpuUsPerOp: 'CPU time', p99Ms: 'p99 of a pipeline' },
    { subject: 'load', tableReadPercent: tableReadsHeading },
    { subject: 'under load', tookUs: 'takes', shownKeys: 'estimated keys' },
    {
      anonymousBytes: 'memory of the server',
      descriptors: 'descriptors',
      longestTurnMs: 'longest event loop delay',
      diskBytes: 'disk',
    },
    { randomKeys: 'verified random keys', overwrites: 'verified overwrites', violations: 'wrong replies' },
  ],
  scrub: [{ keys: 'keys', scrubPercentMax: '% of a core at a node', fullSpeedSeconds: 'at full speed' }],
  page: [{ opsPerSec: 'requests per second of the main thread', lossPercent: '% lost to the page' }],
  backup: [
    { ...rate, n: 'records', anonymousBytes: 'memory' },
    { n: 'records', targetBytesPerKey: 'each in the target' },
    { bench: 'workload', '1/cpuTimes': 'ratio', runnerUsPerOp: 'runner per operation', ageMsMax: 'highest age' },
  ],
  history: [costs, { subject: 'delay', medianMs: 'median', p99Ms: 'p99' }],
  tls: [{ subject: 'connection', pipeline: 'pipeline', plainUs: 'without TLS', tlsUs: 'with TLS', '1/ratio': 'ratio' }],
  encryption: [costs],
  users: [costs],
  eviction: [
    {
      subject: 'database',
      opsPerSec: 'writes per second',
      liveAtEnd: 'times the limit: at the end',
      liveLater: 'later',
      diskMaxBytes: 'most disk',
    },
    { subject: 'server', keys: 'keys', hitPercent: '% hits', peerKeys: 'Redis: keys', peerHitPercent: '% hits' },
  ],
  bulk: [overAllKeys],
  'bulk-large': [overAllKeys],
  files: [
    {
      only: /port (ndjson|csv|rdb) /,
      bench: 'operation',
      records: 'records',
      cpuSeconds: 'command',
      nodeCpuSeconds: 'node',
      peakRssBytes: 'memory',
    },
  ],
  'test-cluster': [{ nodes: 'nodes', importMs: 'import', firstMs: 'first call', laterMs: 'later', closeMs: 'close' }],
  micro: [{ bench: 'operation', subject: 'implementation', opsPerSec: 'per second' }],
  recopy: [
    {
      n: 'records copied',
      opsPerSec: 'per second',
      cpuUsPerOp: 'CPU time',
      storedToNeeded: 'stored for each needed record',
      sentToNeeded: 'sent for each needed byte',
    },
  ],
  durability: [
    { only: /caskade|peers/, subject: 'placement', simulatedToFormula: 'simulated losses per predicted loss' },
  ],
}

/** Diagnostic tables of results whose main tables are in the manual. */
export const details: Record<string, Table[]> = {
  embed: [{ subject: 'package', packedBytes: 'tarballs, with all dependencies', dependencies: 'dependencies' }],
  workloads: [{ subject: 'store', n: 'after short processes', files: 'files' }],
  cluster: [{ subject: 'server', bench: 'workload', mainUsPerOp: 'main threads', p99Us: 'p99 under overload' }],
  http: [{ servers: 'servers', requests: 'requests', cpuUsPerOp: 'CPU time per key' }],
  'cluster-buckets': [{ only: /-hot/, bench: 'workload', cpuTimes: 'times the CPU time of a random strong key' }],
  capacity: [
    { only: /alone|few-keys/, ...rate, keys: 'records', mainUsPerOp: 'main thread', cpuUsPerOp: 'all threads' },
    { only: /alone|p16/, subject: 'server', bench: 'workload', residentPercent: '% of the tables resident' },
    { bench: 'workload', peers: 'peers', framesPerOp: 'frames per operation' },
    {
      only: /trial/,
      subject: 'trial',
      opsPerSec: 'per second',
      seconds: 'seconds',
      p50Us: 'p50',
      p99Us: 'p99',
      stolenPercent: '% stolen',
    },
    { cause: 'cause', slowPercent: '% of requests above 10 ms' },
  ],
}
