import { addressFrom, addressText } from '@caskade/cluster/internal'
import { withoutCredentials } from '@caskade/engine/internal'
import { durationOf } from '@caskade/loadgen/internal'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import type { MaintenanceReport, MemberChange, Plan } from '../../admin/members/member-schema.js'
import { readPasswordFile } from '../../config/load-config.js'
import type { Pems } from '../../config/pem-files.js'
import { settingNamed } from '../../config/settings.js'
import { portsFor } from '../../routing/member/client-ports.js'
import { httpPortSetting, nodeAccess } from '../client/node-address.js'
import { NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'
import { confirmPartitioning } from './partitioning.js'
import { dryRunText, notWaitingText, planText } from './plan-text.js'
import { waitForMoves } from './wait-for-moves.js'

type Connect = (address: string) => NodeClient

/**
 * The membership change that a command line requests. `addresses` are the HTTP addresses of running nodes that are to
 * join.
 */
type ChangeRequest = MemberChange & { addresses?: readonly string[] }

const isNumber = (text: string) => /^\d+$/.test(text)

function nodeNumber(text: string): number {
  if (isNumber(text)) return Number(text)
  throw new CliError(
    exitCode.usage,
    `a node must be given by its number, which "caskade status" shows, got ${withoutCredentials(text)}`,
  )
}

export const drain: Command = (context) => run(context, { drain: context.args.map(nodeNumber) })
export const remove: Command = (context) => run(context, { remove: context.args.map(nodeNumber) })

export const replace: Command = (context) =>
  run(context, { replaces: nodeNumber(context.args[0]!), addresses: context.args.slice(1) })

export const add: Command = (context) => {
  const { args, config } = context
  if (args.length > 0)
    return run(context, { add: args.filter(isNumber).map(Number), addresses: args.filter((arg) => !isNumber(arg)) })
  if (config.boolean('dry-run')) return run(context, { join: [{ machine: 'a new machine', zone: '' }] })
  if (config.boolean('wait')) return run(context, {})
  throw new CliError(exitCode.usage, 'start the new node with "caskade server", and give its HTTP address here')
}

export const maintenance: Command = async ({ args, config, out }) => {
  const text = config.optionalText('for') ?? ''
  const forMs = text === '0' ? 0 : durationOf(text)
  if (forMs === undefined)
    throw new CliError(exitCode.usage, '--for must be a time such as 90s, 10m, 2h or 7d, or 0 to end the maintenance')
  const nodes = args.map(nodeNumber)
  using client = await NodeClient.from(config)
  const report = await client.json<MaintenanceReport>('/api/v1/cluster/maintenance', { nodes, forMs })
  out.write(`${config.text('output') === 'table' ? report.summary.join('\n') : JSON.stringify(report)}\n`)
  return exitCode.ok
}

async function run(context: CommandContext, request: ChangeRequest) {
  const { config, out } = context
  const [dryRun, wait] = [config.boolean('dry-run'), config.boolean('wait')]
  const print = (text: string) => config.text('output') === 'table' && out.write(text)
  const options = { ...(await nodeAccess(config)), timeoutMs: config.number('timeout-ms') }
  const file = config.optionalText('new-node-password-file')
  const newNodePassword = file === undefined ? undefined : readPasswordFile(file)
  const cluster = new NodeClient(options)
  const clients = [cluster]
  const connect: Connect = (address) =>
    clients[clients.push(new NodeClient({ ...options, newNodePassword, url: urlOf(address, options.tls) })) - 1]!
  try {
    const report = await cluster.json<ClusterReport>('/api/v1/cluster')
    const { nodes } = report
    const { change, newNodes } = await resolve(request, report, connect)
    const plan = await cluster.json<Plan>('/api/v1/cluster/changes', { ...change, dryRun: true })
    if (Object.keys(request).length > 0) print(planText(plan))
    if (nodes.length === 1 && change.join?.length)
      await confirmPartitioning(cluster, context, context.config.boolean('dry-run'))
    if (dryRun) print(dryRunText)
    else {
      const { join: _, replaces, ...memberChange } = change
      const liveNodes = nodes.filter(({ state }) => state === 'alive')
      const members = liveNodes.map(({ peers }) => peers)
      for (const [i, newNode] of newNodes.entries()) {
        // The plan has checked the space, unless the node reports no disk.
        const isPlanned = change.join![i]!.disk && true
        const { node } = await newNode.json<{ node: number }>('/api/v1/cluster/join', { members, replaces, isPlanned })
        print(`${newNode.url.host} has joined as node ${node}.\n`)
      }
      // Send the remaining changes to the node that joined last, because it knows all topology changes so far.
      const upToDateNode = newNodes.at(-1) ?? cluster
      await upToDateNode.json('/api/v1/cluster/changes', memberChange)
      const others = liveNodes.flatMap((each) => portsFor(each, options.tls !== undefined)?.http ?? []).map(connect)
      print(wait ? await waitForMoves([upToDateNode, ...others], context) : notWaitingText)
    }
    if (config.text('output') !== 'table') out.write(`${JSON.stringify({ ...plan, dryRun })}\n`)
    return exitCode.ok
  } finally {
    for (const client of clients) client.close()
  }
}

/**
 * Asks each new node for its machine and zone, and builds the membership change. Nodes that have already joined are
 * skipped, so the command can be repeated.
 */
async function resolve({ addresses = [], ...request }: ChangeRequest, { nodes }: ClusterReport, connect: Connect) {
  const join = [...(request.join ?? [])]
  const newNodes: NodeClient[] = []
  for (const client of [...new Set(addresses)].map(connect)) {
    const report = await client.json<ClusterReport>('/api/v1/cluster')
    const self = report.nodes.find(({ node }) => node === report.node)
    const isMember = report.nodes.some((each) =>
      nodes.some(({ node, peers }) => node === each.node && peers === each.peers),
    )
    if (isMember && report.nodes.length > 1 && report.node !== request.replaces) continue
    if (self === undefined || report.nodes.length > 1)
      throw new CliError(exitCode.failed, `${client.url.host} is already in a cluster, or is joining one`)
    join.push({ machine: self.machine, zone: self.zone, ...(self.disk && { disk: self.disk }) })
    newNodes.push(client)
  }
  const change: MemberChange =
    request.replaces !== undefined && join.length === 0 ? { remove: [request.replaces] } : { ...request, join }
  return { change, newNodes }
}

function urlOf(text: string, tls: Pems | undefined): URL {
  const address = addressFrom(text) ?? addressFrom(`${text}:${settingNamed.get(httpPortSetting(tls))!.default}`)
  const scheme = tls ? 'https://' : 'http://'
  const url = address === undefined ? text : `${scheme}${addressText(address)}`
  if (url.startsWith(scheme) && URL.canParse(url)) return new URL(url)
  throw new CliError(
    exitCode.usage,
    `a new node must be given as HOST or HOST:PORT with its HTTP${tls ? 'S' : ''} port, got ${withoutCredentials(text)}`,
  )
}
