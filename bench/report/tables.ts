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
    bestPeer: '',
    [ratio]: 'ratio',
  }
}
const costs: Table = { bench: '', subject: '', cpuUs: 'CPU time', bestPeer: 'baseline', ratio: 'ratio' }
const rate: Table = { bench: '', opsPerSec: 'per second' }
/** For a run without any peer. */
export const rates: Table = { subject: '', ...rate }

/** By the name of a result. A variant such as `cluster-10` that has no entry has the tables of its benchmark. */
export const tables: Record<string, Table[]> = {
  embed: [
    versus('cpuUsPerOp', 'CPU time', /./),
    { subject: '', packedBytes: 'tarballs, with all dependencies', dependencies: 'dependencies' },
  ],
  peers: [
    versus('opsPerSec', 'LSM store, per second', /^(put|put-sync|get-present|get-absent|scan-full|mix-70-30) .*lsm/),
    versus('opsPerSec', 'Bitcask store, per second', /^(put|get-present|mix-70-30) .*bitcask/),
    { subject: '', ...versus('maxUs', '', /^reopen/) },
    { subject: '', ...versus('diskBytes', '', /^disk/) },
    { subject: '', ...versus('rssBytes', '', /^memory/) },
  ],
  workloads: [
    { subject: '', ...versus('cpuUsPerOp', 'CPU time', /^short-/) },
    { subject: '', n: 'after short processes', files: 'files' },
    { subject: '', ...versus('opsPerSec', 'per second', /^put-sync/) },
    { subject: '', ...versus('diskBytes', 'peak disk', /^overwrite/) },
  ],
  native: [versus('opsPerSec', 'per second', /./)],
  large: [
    { ...rate, p99Us: 'p99', rssBytes: 'memory', diskBytes: 'disk' },
    { bench: '', maxUs: 'longest' },
  ],
  bitcask: [
    { bench: '', maxUs: 'longest' },
    { ...rate, bytesPerKey: 'bytes per key' },
    { ...rate, diskRatio: 'disk per live byte', diskRatioMax: 'at most' },
  ],
  deletions: [
    { keys: 'keys', liveMb: 'live data, MB', tablesMb: 'tables, MB', logMb: 'log, MB' },
    { subject: 'queue', earlyUs: 'job at first', jobs: 'after jobs', lateUs: 'job then', times: 'times' },
  ],
  compaction: [
    { bench: '', subject: '', cpuUsPerRecord: 'CPU time per record' },
    { bench: '', subject: '', openUs: 'until the first read' },
    { only: /^compaction-/, bench: '', bestPeer: 'baseline', ratio: 'ratio' },
    {
      keys: 'keys',
      rewritesPerWrite: 'write amplification',
      backgroundUsPerRecord: 'background per record',
      operationUs: 'an operation',
      longestTurnMs: 'longest event loop delay',
    },
  ],
  scan: [{ round: 'round', medianMs: 'median step', p99Ms: 'p99', longestMs: 'longest' }],
  indexes: [{ records: 'records', workload: '', caskadeUs: 'Caskade', sqliteUs: 'SQLite', ratio: 'ratio' }],
  redis: [
    versus('opsPerSec', 'requests per second', /./),
    versus('p50Us', '', /start /),
    versus('rssBytes', '', /idle/),
  ],
  'redis-collections': [{ only: /geometric-mean/, bench: '', subject: '', bestPeer: 'baseline', ratio: 'ratio' }],
  holds: [
    { subject: '', ...versus('heldMs', 'longest wait', /./) },
    { only: /^(?:HGETALL|.UNIONSTORE|RENAME) /, subject: '', bench: '', replyMs: 'until the reply' },
  ],
  jobs: [{ subject: '', jobsPerSecond: 'jobs per second', cpuUs: 'CPU time of the server', ratio: 'ratio' }],
  'round-trips': [
    {
      subject: '',
      phase: '',
      call: '',
      p50Us: 'latency',
      peerP50Us: 'Redis',
      ratio: 'ratio',
      cpuUs: 'CPU time',
      peerCpuUs: 'Redis',
      cpuRatio: 'ratio',
    },
    {
      only: /caskade-/,
      subject: '',
      phase: '',
      call: '',
      plainTimes: 'times the latency of `LPUSH` plus `RPOP`',
      plainCpuTimes: 'times their CPU time',
    },
  ],
  collections: [{ bench: '', members: 'members', pageBytes: 'page', cpuUs: 'CPU time', bytes: 'bytes written' }],
  client: [{ only: /-256 /, subject: 'client', ...rate, serverCpuUsPerOp: 'CPU time of the nodes' }],
  http: [
    { servers: '', requests: '', opsPerSec: 'keys per second', cpuUsPerOp: 'CPU time per key' },
    { 'own.servers': '', 'own.requests': '', baseline: 'baseline', cpuTimes: 'times its CPU time' },
  ],
  cluster: [
    { subject: '', ...rate, cpuUsPerOp: 'CPU time', mainUsPerOp: 'main threads', p99Us: 'p99 under overload' },
    { only: /^(?!.*-any)/, bench: '', bestPeer: 'baseline', cpuRatio: 'ratio by CPU time', ratio: 'by rate' },
  ],
  'cluster-buckets': [
    { ...rate, cpuUsPerOp: 'CPU time', mainUsPerOp: 'main threads' },
    { bench: '', bestPeer: 'baseline', cpuTimes: 'times its CPU time' },
  ],
  'cluster-replicas': [
    { ...rate, cpuUsPerOp: 'CPU time', mainUsPerOp: 'main threads' },
    { bench: '', bestPeer: 'baseline', cpuTimes: 'times its CPU time' },
  ],
  capacity: [
    { subject: '', ...rate, keys: 'records', mainUsPerOp: 'main thread', cpuUsPerOp: 'all threads' },
    { only: /alone|p16/, subject: '', bench: '', residentPercent: '% of the tables resident' },
    { bench: '', peers: 'peers', framesPerOp: 'frames per operation' },
    { subject: '', highestPerSec: 'highest rate', opsPerSec: 'with p99 below 10 ms', share: 'share' },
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
    { bench: '', keys: 'keys', cpuUsPerOp: 'CPU time', networkBytesPerOp: 'network', rssBytes: 'largest node' },
    { ...rate, mainUsPerOp: 'main threads' },
    { n: 'keys', tableBytesPerKey: 'tables per key, all copies' },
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
    { bench: '', '1/cpuTimes': 'ratio', runnerUsPerOp: 'runner per operation', ageMsMax: 'highest age' },
  ],
  history: [costs, { subject: 'delay', medianMs: 'median', p99Ms: 'p99' }],
  tls: [{ subject: '', pipeline: 'pipeline', plainUs: 'without TLS', tlsUs: 'with TLS', '1/ratio': 'ratio' }],
  encryption: [costs],
  users: [costs],
  eviction: [
    {
      subject: '',
      opsPerSec: 'writes per second',
      liveAtEnd: 'times the limit: at the end',
      liveLater: 'later',
      diskMaxBytes: 'most disk',
    },
    { subject: '', keys: 'keys', hitPercent: '% hits', peerKeys: 'Redis: keys', peerHitPercent: '% hits' },
  ],
  bulk: [
    {
      bench: '',
      wallSeconds: 'time',
      nodesUsPerKey: 'CPU per key: nodes',
      commandUsPerKey: 'command',
      nodeRssBytes: 'memory: node',
      commandRssBytes: 'command',
    },
  ],
  files: [
    {
      only: /port (ndjson|csv|rdb) /,
      bench: '',
      records: 'records',
      cpuSeconds: 'command',
      nodeCpuSeconds: 'node',
      peakRssBytes: 'memory',
    },
  ],
  'test-cluster': [{ nodes: 'nodes', importMs: 'import', firstMs: 'first call', laterMs: 'later', closeMs: 'close' }],
  micro: [{ bench: '', subject: '', opsPerSec: 'per second' }],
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
