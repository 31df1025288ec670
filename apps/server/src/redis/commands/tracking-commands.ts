import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { syntaxError } from '../command-replies.js'
import { Subscriber } from '../pubsub/subscriber.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import { ClientTracking, type TrackingMode } from '../tracking/client-tracking.js'
import type { CommandSpec } from './command-spec.js'

const flagOptions = ['bcast', 'optin', 'optout', 'noloop']
const valueOptions = ['redirect', 'prefix']

/** Returns the names of the options of CLIENT TRACKING, or `undefined` after a syntax error. */
function readOptions(args: CommandArguments): Set<string> | undefined {
  const options = new Set<string>()
  for (let i = 3; i < args.count; i++) {
    const option = args.text(i).toLowerCase()
    if (!flagOptions.includes(option) && !(valueOptions.includes(option) && ++i < args.count)) return undefined
    options.add(option)
  }
  return options
}

function refusalOf({ protocol, tracking }: Session, options: Set<string>, mode: TrackingMode): string | undefined {
  if (options.has('redirect'))
    return 'ERR CLIENT TRACKING REDIRECT is not supported: use RESP3, which sends invalidations on the same connection'
  if (options.has('bcast'))
    return 'ERR CLIENT TRACKING BCAST is not supported: track the keys that are read, without BCAST and PREFIX'
  if (options.has('prefix')) return 'ERR PREFIX option requires BCAST mode to be enabled'
  if (options.has('optin') && options.has('optout')) return "ERR You can't use both OPTIN and OPTOUT"
  if (protocol !== 3) return 'ERR CLIENT TRACKING needs RESP3: send HELLO 3 first'
  if (tracking === undefined || tracking.mode === mode || tracking.mode === 'plain' || mode === 'plain')
    return undefined
  return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
}

function clientTracking(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const options = readOptions(args)
  if (options === undefined || !(args.is(2, 'on') || args.is(2, 'off'))) return void out.error(syntaxError)
  if (args.is(2, 'off')) {
    session.endTracking()
    return void out.ok()
  }
  const mode = options.has('optin') ? 'optin' : options.has('optout') ? 'optout' : 'plain'
  const refusal = refusalOf(session, options, mode)
  if (refusal !== undefined) return void out.error(refusal)
  session.subscriber ??= new Subscriber(session)
  if (!session.closed) session.tracking ??= new ClientTracking(session)
  const { tracking } = session
  if (tracking !== undefined) {
    tracking.isReversed &&= tracking.mode === mode
    tracking.mode = mode
    tracking.noLoop = options.has('noloop')
  }
  out.ok()
}

function clientCaching({ tracking }: Session, args: CommandArguments, out: ReplyWriter): void {
  if (tracking === undefined)
    return void out.error(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
    )
  if (!args.is(2, 'yes') && !args.is(2, 'no')) return void out.error(syntaxError)
  const [answer, mode] = args.is(2, 'yes') ? ['YES', 'optin'] : ['NO', 'optout']
  if (tracking.mode !== mode)
    return void out.error(
      `ERR CLIENT CACHING ${answer} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`,
    )
  tracking.isReversed = true
  out.ok()
}

function flagsOf(tracking: ClientTracking | undefined): string[] {
  if (tracking === undefined) return ['off']
  const { mode, isReversed, noLoop } = tracking
  return [
    'on',
    ...(mode === 'plain' ? [] : [mode]),
    ...(isReversed ? [mode === 'optin' ? 'caching-yes' : 'caching-no'] : []),
    ...(noLoop ? ['noloop'] : []),
  ]
}

const redirectOf = ({ tracking }: Session): number => (tracking === undefined ? -1 : 0)

function clientTrackinginfo(session: Session, _: CommandArguments, out: ReplyWriter): void {
  const flags = flagsOf(session.tracking)
  out.map(3)
  out.bulkText('flags')
  out.set(flags.length)
  for (const flag of flags) out.bulkText(flag)
  out.bulkText('redirect')
  out.integer(redirectOf(session))
  out.bulkText('prefixes')
  out.array(0)
}

export const trackingHelp: readonly string[] = [
  'CACHING (YES|NO)',
  '    Track the keys of the next command in OPTIN mode, or do not track them in OPTOUT mode.',
  'GETREDIR',
  '    Return 0 if tracking is on, and otherwise -1.',
  'TRACKING (ON|OFF) [OPTIN|OPTOUT] [NOLOOP]',
  '    Send an invalidation when a key changes that this connection has read. Needs RESP3.',
  'TRACKINGINFO',
  '    Return the tracking options of the current connection.',
]

const common = { flags: 'noscript loading stale', complexity: 'O(1)' }

/** The subcommands of CLIENT for client-side caching. */
export const trackingSubcommands: readonly CommandSpec[] = [
  {
    ...common,
    name: 'tracking',
    arity: -3,
    since: '6.0.0',
    summary: 'Switch invalidations for a client-side cache on or off',
    differs: 'needs RESP3, and refuses `BCAST` and `REDIRECT`. See [client tracking](client-tracking.md)',
    run: clientTracking,
  },
  {
    ...common,
    name: 'caching',
    arity: 3,
    since: '6.0.0',
    summary: 'Choose whether the keys of the next command are tracked',
    run: clientCaching,
  },
  {
    ...common,
    name: 'trackinginfo',
    arity: 2,
    since: '6.2.0',
    summary: 'Show the tracking options of this connection',
    run: clientTrackinginfo,
  },
  {
    ...common,
    name: 'getredir',
    arity: 2,
    since: '6.0.0',
    summary: 'Answer 0 if tracking is on, and otherwise -1',
    run: (session, _args, out) => out.integer(redirectOf(session)),
  },
]
