import { randomBytes } from 'node:crypto'
import { readPasswordFile } from '../config/load-config.js'
import type { Command, CommandContext } from './command-context.js'
import { type ExitCode, exitCode } from './exit-code.js'
import { NodeClient } from './node-client.js'
import { Table } from './table.js'
import { printable } from './terminal-text.js'

interface UserAnswer {
  name: string
  isOn: boolean
  passwords: number
  takesAnyPassword: boolean
  rules: string
}

const pathOf = ({ args: [name] }: CommandContext) => `/api/v1/users/${encodeURIComponent(name!)}`

const withClient =
  (run: (context: CommandContext, client: NodeClient) => Promise<[answer: object, forPeople: string]>): Command =>
  async (context): Promise<ExitCode> => {
    const client = await NodeClient.from(context.config)
    const [answer, forPeople] = await run(context, client).finally(() => client.close())
    context.out.write(context.config.text('output') === 'table' ? forPeople : `${JSON.stringify(answer)}\n`)
    return exitCode.ok
  }

function userTable(users: readonly UserAnswer[]): string {
  const table = new Table(
    ['NAME', 'STATE', 'PASSWORDS', 'RIGHTS'].map((title) => ({ title })),
    Number.POSITIVE_INFINITY,
  )
  const rows = users.map(({ name, isOn, passwords, takesAnyPassword, rules }) => [
    name,
    isOn ? 'on' : 'off',
    takesAnyPassword ? 'any' : String(passwords),
    printable(rules),
  ])
  table.fit(rows)
  return table.header() + table.rows(rows)
}

export const list: Command = withClient(async (_context, client) => {
  const answer = await client.json<{ users: UserAnswer[] }>('/api/v1/users')
  return [answer, userTable(answer.users)]
})

export const put: Command = withClient(async (context, client) => {
  const path = pathOf(context)
  const rules = context.args.slice(1).join(' ')
  const file = context.config.optionalText('new-password-file')
  const hasPassword = file !== undefined || /(^|\s)([>#]|nopass(\s|$))/i.test(rules)
  const needsPassword = !hasPassword && (await client.ask({ path, accept: [404] })).status === 404
  const made = needsPassword ? randomBytes(24).toString('hex') : undefined
  const body = JSON.stringify({ rules, password: file === undefined ? made : readPasswordFile(file).password })
  const answer = await client.ask({ method: 'PUT', path, headers: { 'content-type': 'application/json' }, body })
  const user: UserAnswer = JSON.parse(answer.body.toString())
  const note = made === undefined ? '' : `Its password is shown only now: ${made}\n`
  return [{ ...user, password: made }, userTable([user]) + note]
})

export const del: Command = withClient(async (context, client) => {
  await client.ask({ method: 'DELETE', path: pathOf(context) })
  return [{ success: true }, 'deleted\n']
})
