import { commonAdvice, type EventRow, type Level } from './event-row.js'

const { report, restartAfterDiskFailure, scrub } = commonAdvice
const findLeak = `${commonAdvice.raiseOpenFiles} Or look for a program that leaks connections.`
const openFiles = 'reference/limits.md#open-files'
const userLog = 'reference/acl.md#what-is-logged'

/** An event that clients can cause at will. */
const limited = (event: string, level: Level, text: string, advice: string, page?: string): EventRow => ({
  event,
  level,
  text,
  advice,
  ...(page && { page }),
  repeats: 'limited',
})

/** An HTTP request that has failed with this code, or with any other. */
const failedRequest = (code: string | undefined, level: Level, advice: string, page?: string): EventRow => ({
  ...limited('request-failed', level, `request failed: ${code ?? '{code}'}`, advice, page),
  ...(code && { when: { code } }),
})

/** The events that the requests and connections of clients cause. */
export const clientEvents: readonly EventRow[] = [
  {
    ...failedRequest(
      'CASKADE_UNAVAILABLE',
      'warn',
      'The request had no effect, and the client can send it again. If nodes are dead, start them.',
    ),
    lastsWhile: 'any-down',
  },
  failedRequest(
    'CASKADE_UNCERTAIN',
    'error',
    'The write may or may not have been applied, so the client should read the key first. Look for dead nodes.',
  ),
  failedRequest('CASKADE_DISK_FULL', 'error', commonAdvice.freeSpace, 'runbooks/full-disk.md'),
  failedRequest('CASKADE_EXHAUSTED', 'error', commonAdvice.raiseOpenFiles),
  failedRequest('CASKADE_READ_ONLY', 'error', restartAfterDiskFailure),
  failedRequest('CASKADE_CORRUPTION', 'error', scrub, 'runbooks/damaged-member.md'),
  failedRequest(undefined, 'error', 'Look up the code.', 'reference/errors.md'),
  {
    ...limited('command-failed', 'error', 'a command failed', scrub, 'runbooks/damaged-member.md'),
    when: { code: 'CASKADE_CORRUPTION' },
  },
  limited('command-failed', 'error', 'a command failed', 'Look up the code.', 'reference/errors.md'),
  limited('command-crashed', 'error', 'a command failed unexpectedly', report),
  limited('large-command-failed', 'warn', 'a large command failed', 'Check the free memory, or split the command.'),
  limited('connection-crashed', 'error', 'connection closed: unexpected error in a command', report),
  limited(
    'writes-not-synced',
    'error',
    'connection closed, because the fsync of its writes failed: they may not be durable',
    restartAfterDiskFailure,
  ),
  limited(
    'client-evicted',
    'warn',
    'connection closed: all clients together use too much memory',
    'Find clients with very long pipelines or unread replies with CLIENT LIST.',
  ),
  limited(
    'client-not-reading',
    'warn',
    'connection closed: the client sent more than client-query-buffer-limit without reading its replies',
    'Make the client read its replies while it sends, or shorten its pipelines.',
  ),
  limited(
    'subscriber-closed',
    'warn',
    'connection closed: {reason}',
    'Make the subscriber or the MONITOR client read faster, or subscribe it to less.',
  ),
  limited(
    'clients-refused',
    'warn',
    'a connection was refused, because clients have used up their share of the open files',
    findLeak,
    openFiles,
  ),
  limited(
    'clients-closed',
    'warn',
    'client connections were closed, because the node needs their file descriptors',
    findLeak,
    openFiles,
  ),
  limited('resp-port-failed', 'warn', 'error on the RESP port', findLeak),
  limited('sentinel-port-failed', 'warn', 'error on the Sentinel port', findLeak),
  limited('sentinel-port-full', 'warn', 'the Sentinel port has too many connections', 'Raise --max-clients.'),
  limited('sentinel-connection-crashed', 'error', 'unexpected error at the Sentinel port', report),
  limited(
    'tls-refused',
    'warn',
    'a client was refused at a TLS port',
    'Check that the client uses TLS, and that its certificates are valid.',
    'reference/protection.md#client-certificates',
  ),
  limited(
    'login-refused',
    'warn',
    'a login was refused',
    'Check the user name and password of the client. If it is not yours, block its address in the firewall.',
    userLog,
  ),
  limited(
    'access-refused',
    'warn',
    'a request was denied, because its user lacks a permission',
    'ACL LOG shows the user, the command and the key. "caskade user list" shows the permissions.',
    userLog,
  ),
  {
    ...limited('script-logged', 'warn', 'a script called redis.log()', 'Read the field text in the log.'),
    when: { isWarning: true },
  },
  { event: 'script-logged', level: 'info', text: 'a script called redis.log()', repeats: 'limited' },
  {
    event: 'backup-failed',
    level: 'error',
    text: 'background save failed',
    advice: 'Check the free space and the permissions of the backup directory, then try again.',
    repeats: 'retried',
  },
  {
    event: 'expiries-not-notified',
    level: 'warn',
    text: 'some expired keys may get no keyspace notification',
    advice: 'The keys still expire. If too many expire at once, spread their expiry times.',
    repeats: 'combined',
  },
  {
    event: 'needs-one-partition',
    level: 'warn',
    text: 'a client uses scripts or commands that span partitions, which a cluster refuses or runs slowly',
    advice: '"caskade doctor" lists them, with the remedy: a hash tag, or --partitions 1.',
    page: 'reference/membership.md#does-an-application-need-one-partition',
  },
  { event: 'admin-action', level: 'info', text: 'a user has requested an administrative action', page: userLog },
  { event: 'user-changed', level: 'info', text: 'a user was created, changed or deleted', page: userLog },
]
