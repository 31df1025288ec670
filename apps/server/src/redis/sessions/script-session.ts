import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Command } from '../command.js'
import type { ScriptCaller } from '../host/command-host.js'
import type { ReplyWriter } from '../reply-writer.js'
import { commandRefusal, refusesOnlyKeys } from './command-refusal.js'
import { noConnection, type RespNode, Session } from './session.js'
import { denialOf } from './session-acl.js'
import { runCommand } from './session-run.js'

/** The session in which scripts call commands on the main thread. */
export class ScriptSession extends Session implements ScriptCaller {
  isOnOneKey = false

  constructor(node: RespNode) {
    super(0, node, noConnection)
    this.authenticated = true
    this.inExecOrScript = true
  }

  get refusesOnlyKeys(): boolean {
    return refusesOnlyKeys(this)
  }

  refusal(command: Command, args: CommandArguments): string | undefined {
    return commandRefusal(this, command, args)
  }

  hasPermission(command: Command, args: CommandArguments): boolean {
    return denialOf(this.user, this, command, args) === undefined
  }

  run(command: Command, args: CommandArguments, out: ReplyWriter): void {
    runCommand(this, command, args, out)
  }

  observe(command: Command, args: CommandArguments): void {
    if (this.node.monitors.isOn) this.node.monitors.show(this, command, args)
    this.node.tracking.running?.trackReads({ command, args, database: this.database })
  }
}
