import { commonAdvice, type EventRow } from './event-row.js'

const unsafeSetup = {
  event: 'unsafe-setup',
  text: 'the setup is unsafe: {problem}',
  advice: '"caskade doctor" names the remedy.',
  page: 'operations/tls.md',
}
const backupBuckets = 'operations/backup.md#buckets'

const failedTask = (event: string, text: string): EventRow => ({
  event,
  level: 'warn',
  text,
  cause: 'reason',
  advice: commonAdvice.retriedTask,
  repeats: 'retried',
})

/** The events about a node's start, stop, settings and background tasks. */
export const nodeEvents: readonly EventRow[] = [
  {
    event: 'invariant-broken',
    level: 'fatal',
    text: 'the node is stopping because of an internal error (a broken invariant): please report it with this log line',
    advice: 'Start the node again.',
    page: 'runbooks/broken-invariant.md',
  },
  {
    event: 'close-failed',
    level: 'error',
    text: 'a port or a store could not be closed cleanly',
    cause: 'reason',
    advice: commonAdvice.checkDisk,
  },
  {
    event: 'still-starting',
    level: 'warn',
    text: 'the start takes long',
    advice: 'The log says what the node waits for.',
    page: 'operations/cluster.md#startup-behavior',
  },
  { ...unsafeSetup, when: { severity: 'problem' }, level: 'error' },
  { ...unsafeSetup, level: 'warn' },
  {
    event: 'certificate-not-reloaded',
    level: 'error',
    text: 'the old certificate stays in use',
    advice: 'Fix the new certificate files before the next start, which they would prevent.',
    page: 'operations/tls.md#renew-a-certificate',
  },
  {
    event: 'default-user-unlocked',
    level: 'warn',
    text: 'the default user has full access on this node, because of --unlock-default-user',
    advice: 'When an administrator can log in again, start the node without that flag.',
  },
  {
    event: 'users-without-secret',
    level: 'warn',
    text: 'any client that knows the --password can join the cluster as a node, and bypass its permissions',
    advice: 'Start all nodes with --cluster-secret-file, and remove --peer-tls optional.',
    page: 'operations/users.md#in-a-cluster',
  },
  {
    event: 'few-open-files',
    level: 'warn',
    text: 'the limit of open files allows fewer connections than --max-clients',
    advice: commonAdvice.raiseOpenFiles,
    page: 'server/limits.md#open-files',
  },
  {
    event: 'peer-port-taken',
    level: 'warn',
    text: 'the peer port cannot be opened, so other nodes cannot join this one',
    advice: 'For a cluster, start this node again with another --peer-port.',
    page: 'operations/cluster.md#addresses',
  },
  {
    event: 'replicas-ignored',
    level: 'warn',
    text: '--replicas {given} is ignored: the cluster has the replication factor {replicas}, which only "caskade replicas" changes',
    advice: 'Correct the flag, or change the factor.',
    page: 'operations/cluster.md#change-the-factor',
  },
  {
    event: 'default-bucket-ignored',
    level: 'warn',
    text: `--default-bucket {given} is ignored: the cluster's default bucket is {kind}, which only "caskade bucket" changes`,
    advice: 'Remove the flag, or change the bucket.',
    page: 'operations/cluster.md#a-multi-master-cluster',
  },
  {
    event: 'lfu-runs-as-lru',
    level: 'warn',
    text: 'an LFU eviction policy is set, but keys are evicted by LRU',
    advice: 'Set maxmemory-policy to allkeys-lru or volatile-lru.',
    page: 'guides/cache.md',
  },
  {
    event: 'buckets-not-restored',
    level: 'warn',
    text: 'the buckets of the restored backup were not loaded: {remedy}',
    advice: 'Until then, their settings and multi-master keys are missing.',
    page: backupBuckets,
  },
  {
    event: 'restored-bucket-lowered',
    level: 'warn',
    text: "a bucket had n={n} in the backup, and is restored with n={replicas}, which is this node's --replicas",
    advice: 'To get more copies, raise the replication factor and then n.',
    page: backupBuckets,
  },
  failedTask('keys-not-evicted', 'the eviction of keys has failed'),
  failedTask('pages-not-removed', 'the pages of deleted collections could not be removed'),
  {
    event: 'live-view-failed',
    level: 'error',
    text: 'the admin page could not be updated',
    advice: commonAdvice.report,
    repeats: 'limited',
  },
  {
    event: 'log-lines-lost',
    level: 'warn',
    text: 'earlier lines of this log could not be written: {lines}',
    advice: 'Check the disk of the log, or the program that reads it. The admin page still has the latest warnings.',
  },
  {
    event: 'log-not-reopened',
    when: { hasFile: false },
    level: 'info',
    text: 'SIGHUP was received, but there is no log file to reopen: this node logs to standard error',
  },
  {
    event: 'log-not-reopened',
    level: 'error',
    text: 'the log file cannot be reopened; the old one stays in use',
    advice: 'Check the directory of --log-file and its permissions, then send SIGHUP again.',
  },
  {
    event: 'cluster-client-port-taken',
    level: 'info',
    text: 'the default port for Redis Cluster clients is in use, so they are directed to another port',
    page: 'operations/cluster.md#addresses',
  },
  { event: 'waiting', level: 'info', text: 'the start waits, for example for the cluster' },
  { event: 'listening', level: 'info', text: 'the node accepts clients' },
  { event: 'draining', level: 'info', text: 'the node is stopping, and lets running requests finish' },
  { event: 'stopped', level: 'info', text: 'the node has stopped' },
  { event: 'backup-made', level: 'info', text: 'a backup is complete' },
  { event: 'certificate-reloaded', level: 'info', text: 'new connections get the reloaded certificate' },
  { event: 'log-reopened', level: 'info', text: 'the log file was reopened' },
]
