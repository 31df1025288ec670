import { randomBytes } from 'node:crypto'
import { readPasswordFile } from '../config/load-config.js'
import { NodeClient } from './client/node-client.js'
import type { Command, CommandContext } from './command-context.js'
import { type ExitCode, exitCode } from './exit-code.js'
import { Table } from './output/table.js'
import { printable } from './output/terminal-text.js'

interface UserResponse {
  name: string
  isOn: boolean
  passwords: number
  takesAnyPassword: boolean
  rules: string
}

const pathOf = ({ args: [name] }: CommandContext) => `/api/v1/users/${encodeURIComponent(name!)}`

const withClient =
  (run: (context: CommandContext, client: NodeClient) => Promise<[response: object, tableText: string]>): Command =>
  async (context): Promise<ExitCode> => {
    const client = await NodeClient.from(context.config)
    const [response, tableText] = await run(context, client).finally(() => client.close())
    context.out.write(context.config.text('output') === 'table' ? tableText : `${JSON.stringify(response)}\n`)
    return exitCode.ok
  }

function userTable(users: readonly UserResponse[]): string {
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
  const response = await client.json<{ users: UserResponse[] }>('/api/v1/users')
  return [response, userTable(response.users)]
})

export const put: Command = withClient(async (context, client) => {
  const path = pathOf(context)
  const rules = context.args.slice(1).join(' ')
  const file = context.config.optionalText('new-password-file')
  const hasPassword = file !== undefined || /(^|\s)([>#]|nopass(\s|$))/i.test(rules)
  const needsPassword = !hasPassword && (await client.ask({ path, accept: [404] })).status === 404
  const generated = needsPassword ? randomBytes(24).toString('hex') : undefined
  const body = JSON.stringify({ rules, password: file === undefined ? generated : readPasswordFile(file) })
  const response = await client.ask({ method: 'PUT', path, headers: { 'content-type': 'application/json' }, body })
  const user: UserResponse = JSON.parse(response.body.toString())
  const notice = generated === undefined ? '' : `Its password is shown only now: ${generated}\n`
  return [{ ...user, password: generated }, userTable([user]) + notice]
})

export const del: Command = withClient(async (context, client) => {
  await client.ask({ method: 'DELETE', path: pathOf(context) })
  return [{ success: true }, 'deleted\n']
})
