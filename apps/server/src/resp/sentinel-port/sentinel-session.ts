import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { syntaxError } from '../../redis/command-replies.js'
import { wrongArity } from '../../redis/error-replies.js'
import { Glob } from '../../redis/glob.js'
import { switchChannel } from '../../redis/pubsub/channels.js'
import { redisVersion } from '../../redis/redis-version.js'
import type { ReplyWriter } from '../../redis/reply-writer.js'
import { downChannel } from '../../redis/sentinel/sentinel.js'
import {
  addressForClient,
  otherSentinels,
  type SentinelClient,
  type SentinelView,
  sentinelSubcommands,
} from '../../redis/sentinel/sentinel-replies.js'
import { idOf } from '../../routing/member/slot-map.js'

const subscriptionsMax = 32
const nameBytesMax = 256
const noAuth = 'NOAUTH Authentication required.'

/** Everything that a Sentinel session can access. This excludes the node's store, users and pub/sub channels. */
export interface SessionContext extends SentinelClient {
  readonly id: number
  /** Checks a user name and password. Undefined if the port has no password. */
  readonly checkLogin: ((user: string, password: Uint8Array) => boolean) | undefined
  /** Called with the Sentinel events that a new subscription matches. */
  onSubscribed(events: readonly string[]): void
}

/** The state and the commands of one connection to the Sentinel port. */
export class SentinelSession {
  isAuthenticated: boolean
  hasQuit = false
  protocol: 2 | 3 = 2
  readonly #context: SessionContext
  /** For each subscribed channel or pattern, the names of the Sentinel events that it matches. */
  readonly #channels = new Map<string, readonly string[]>()
  readonly #patterns = new Map<string, readonly string[]>()
  #name = ''

  constructor(context: SessionContext) {
    this.#context = context
    this.isAuthenticated = context.checkLogin === undefined
  }

  get subscriptions(): number {
    return this.#channels.size + this.#patterns.size
  }

  run(args: CommandArguments, out: ReplyWriter, view: SentinelView): void {
    const name = args.text(0).toLowerCase()
    const refusal = this.#refusal(name)
    if (refusal !== undefined) out.error(refusal)
    else if (name === 'sentinel') this.#sentinel(args, out, view)
    else if (name === 'auth') this.#auth(args, out)
    else if (name === 'hello') this.#hello(args, out)
    else if (name === 'client') this.#client(args, out)
    else if (name === 'ping' || name === 'echo') this.#ping(name, args, out)
    else if (name === 'info') this.#info(args, out, view)
    else if (name === 'role') writeRole(out, view)
    else if (name === 'subscribe' || name === 'psubscribe') this.#subscribe(name, args.texts(1), out)
    else if (name === 'unsubscribe' || name === 'punsubscribe') this.#unsubscribe(name, args.texts(1), out)
    else if (name === 'quit') {
      this.hasQuit = true
      out.ok()
    } else out.error(`ERR unknown command '${args.printable(0, 128)}': this is the Sentinel port, which serves no data`)
  }

  /** Writes an event as one message per matching subscription. */
  writeEvent(channel: string, text: string, out: ReplyWriter): void {
    const push = (...parts: string[]): void => {
      out.push(parts.length)
      for (const part of parts) out.bulkText(part)
    }
    if (this.#channels.has(channel)) push('message', channel, text)
    for (const [pattern, events] of this.#patterns)
      if (events.includes(channel)) push('pmessage', pattern, channel, text)
  }

  /**
   * Whether only subscription commands, PING and QUIT are allowed, because a RESP2 subscriber could not distinguish
   * other replies from messages.
   */
  get #isInSubscribedMode(): boolean {
    return this.protocol === 2 && this.subscriptions > 0
  }

  #refusal(name: string): string | undefined {
    if (!this.isAuthenticated && !['auth', 'hello', 'quit'].includes(name)) return noAuth
    if (this.#isInSubscribedMode && !/^(?:p?(?:un)?subscribe|ping|quit)$/.test(name))
      return 'ERR only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT are allowed in this context'
    return undefined
  }

  #sentinel(args: CommandArguments, out: ReplyWriter, view: SentinelView): void {
    if (args.count < 2) return void out.error(wrongArity('sentinel'))
    const subcommand = sentinelSubcommands.find(({ name }) => name === args.text(1).toLowerCase())
    if (subcommand === undefined) out.error(`ERR unknown subcommand '${args.printable(1, 128)}'. Try SENTINEL HELP.`)
    else if (subcommand.arity !== args.count) out.error(wrongArity(`sentinel|${subcommand.name}`))
    else subcommand.handle(args, out, view, this.#context)
  }

  /**
   * Checks a login. A port without a password accepts any login, because some clients also send the master's
   * credentials to Sentinels.
   */
  #logIn(user: string, password: Uint8Array, out: ReplyWriter): boolean {
    const isAccepted = this.#context.checkLogin?.(user, password) ?? true
    if (isAccepted) this.isAuthenticated = true
    else out.error('WRONGPASS invalid username-password pair: this port needs the sentinel-password')
    return isAccepted
  }

  #auth(args: CommandArguments, out: ReplyWriter): void {
    if (args.count < 2 || args.count > 3) out.error(wrongArity('auth'))
    else if (this.#logIn(args.count === 3 ? args.text(1) : 'default', args.view(args.count - 1), out)) out.ok()
  }

  #hello(args: CommandArguments, out: ReplyWriter): void {
    const version = args.count > 1 ? Number(args.text(1)) : this.protocol
    if (version !== 2 && version !== 3) return void out.error('NOPROTO unsupported protocol version')
    let name = this.#name
    for (let i = 2; i < args.count; i++) {
      if (args.is(i, 'auth') && i + 2 < args.count) {
        if (!this.#logIn(args.text(++i), args.view(++i), out)) return
      } else if (args.is(i, 'setname') && i + 1 < args.count) name = args.text(++i)
      else return void out.error(syntaxError)
    }
    if (!this.isAuthenticated) return void out.error(noAuth)
    this.#name = name
    this.protocol = out.protocol = version
    out.map(6)
    for (const each of ['server', 'redis', 'version', redisVersion, 'proto', version, 'id', this.#context.id])
      if (typeof each === 'number') out.integer(each)
      else out.bulkText(each)
    for (const text of ['mode', 'sentinel', 'modules']) out.bulkText(text)
    out.array(0)
  }

  #client(args: CommandArguments, out: ReplyWriter): void {
    const is = (name: string, arity: number): boolean => args.count === arity && args.is(1, name)
    if (is('setname', 3)) {
      this.#name = args.text(2)
      out.ok()
    } else if (is('setinfo', 4)) out.ok()
    else if (is('id', 2)) out.integer(this.#context.id)
    else if (!is('getname', 2))
      out.error(
        'ERR unknown subcommand or wrong number of arguments: ' +
          'the Sentinel port supports only CLIENT ID, GETNAME, SETNAME and SETINFO',
      )
    else if (this.#name === '') out.null()
    else out.bulkText(this.#name)
  }

  #ping(name: 'ping' | 'echo', args: CommandArguments, out: ReplyWriter): void {
    const [text] = args.texts(1)
    if (args.count > 2 || (name === 'echo' && text === undefined)) out.error(wrongArity(name))
    else if (this.#isInSubscribedMode) {
      out.array(2)
      for (const each of ['pong', text ?? '']) out.bulkText(each)
    } else if (text === undefined) out.simple('PONG')
    else out.bulkText(text)
  }

  #info(args: CommandArguments, out: ReplyWriter, view: SentinelView): void {
    const master = view.master && addressForClient(this.#context.localAddress, view.master.addresses.resp)
    const sentinels = otherSentinels(view, this.#context).length + 1
    const masters = master
      ? [`master0:name=${view.name},status=ok,address=${master.host}:${master.port},slaves=0,sentinels=${sentinels}`]
      : []
    const sections = {
      Server: [
        `redis_version:${redisVersion}`,
        'redis_mode:sentinel',
        'server_name:caskade',
        `run_id:${idOf(view.self)}`,
      ],
      Sentinel: [`sentinel_masters:${masters.length}`, ...masters],
    }
    const requested = args.texts(1).map((name) => name.toLowerCase())
    const wantsAll = requested.length === 0 || requested.some((name) => ['all', 'default', 'everything'].includes(name))
    const shown = Object.entries(sections).filter(([title]) => wantsAll || requested.includes(title.toLowerCase()))
    out.verbatim(shown.map(([title, lines]) => [`# ${title}`, ...lines, ''].join('\r\n')).join('\r\n'))
  }

  #subscribe(command: 'subscribe' | 'psubscribe', names: readonly string[], out: ReplyWriter): void {
    const own = command === 'subscribe' ? this.#channels : this.#patterns
    if (names.length === 0) return void out.error(wrongArity(command))
    const added = names.filter((name) => !own.has(name))
    if (this.subscriptions + added.length > subscriptionsMax || added.some(({ length }) => length > nameBytesMax))
      return void out.error(
        `ERR the Sentinel port allows at most ${subscriptionsMax} subscriptions of up to ${nameBytesMax} bytes`,
      )
    for (const name of names) {
      own.set(
        name,
        [switchChannel, downChannel].filter((event) =>
          command === 'subscribe' ? event === name : matches(name, event),
        ),
      )
      this.#confirm(command, name, out)
    }
    const events = added.flatMap((name) => own.get(name)!)
    if (events.length > 0) this.#context.onSubscribed(events)
  }

  #unsubscribe(command: 'unsubscribe' | 'punsubscribe', given: readonly string[], out: ReplyWriter): void {
    const own = command === 'unsubscribe' ? this.#channels : this.#patterns
    const names = given.length > 0 ? given : [...own.keys()]
    if (names.length === 0) this.#confirm(command, undefined, out)
    for (const name of names) {
      own.delete(name)
      this.#confirm(command, name, out)
    }
  }

  #confirm(command: string, name: string | undefined, out: ReplyWriter): void {
    out.push(3)
    out.bulkText(command)
    if (name === undefined) out.null()
    else out.bulkText(name)
    out.integer(this.subscriptions)
  }
}

function writeRole(out: ReplyWriter, { name }: SentinelView): void {
  out.array(2)
  out.bulkText('sentinel')
  out.array(1)
  out.bulkText(name)
}

function matches(pattern: string, channel: string): boolean {
  const glob = Glob.compile(Buffer.from(pattern, 'latin1'))
  return glob instanceof Glob && glob.matches(Buffer.from(channel), 0, channel.length)
}
