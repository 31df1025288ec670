import type { CommandResult, KeyCommand } from './key-command.js'

/** A command as its client observed it. */
export interface KeyOperation {
  readonly client: number | string
  readonly key: string
  readonly command: KeyCommand
  readonly invokedAt: number
  /**
   * Time of the response, or `undefined` if the outcome is unknown. The command may then have taken effect at any time
   * after `invokedAt`, or never.
   */
  readonly answeredAt?: number | undefined
  /** The command's result. It is `undefined` only if there was no response. */
  readonly result?: CommandResult | undefined
}

export interface AnsweredOperation extends KeyOperation {
  readonly answeredAt: number
  readonly result: CommandResult
}

export const isAnswered = (operation: KeyOperation): operation is AnsweredOperation =>
  operation.answeredAt !== undefined
