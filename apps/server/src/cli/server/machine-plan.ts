import { existsSync, readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, resolve } from 'node:path'
import { addressFrom, addressText } from '@caskade/cluster/internal'
import { ConfigError } from '../../config/config-error.js'
import { joinList } from '../../config/node-config.js'
import type { Config } from '../../config/resolve-config.js'
import { nodesMax } from '../../config/settings.js'
import { manualPage } from '../../manual-page.js'
import { type ChildSettings, portOfChild } from './child-node.js'
import { reachable } from './start-summary.js'

/** Each of a node's port settings, paired with the host setting that it binds to. */
export const listeners = [
  ['resp-port', 'resp-host'],
  ['http-port', 'http-host'],
  ['peer-port', 'peer-host'],
  ['cluster-client-port', 'resp-host'],
  ['resp-tls-port', 'resp-host'],
  ['http-tls-port', 'http-host'],
  ['cluster-client-tls-port', 'resp-host'],
  ['sentinel-port', 'resp-host'],
  ['sentinel-tls-port', 'resp-host'],
] as const
const advertised = [
  'advertise',
  'advertise-resp',
  'advertise-http',
  'advertise-cluster-client',
  'advertise-resp-tls',
  'advertise-http-tls',
  'advertise-cluster-client-tls',
  'advertise-sentinel',
  'advertise-sentinel-tls',
] as const

/**
 * Returns the directory of the node at `index`. The first node uses the base directory itself, so that a single node
 * can become the first of several.
 */
const directoryOf = (first: string, index: number) => (index === 0 ? first : join(first, 'nodes', `${index + 1}`))

/**
 * Path of the marker file which records that the cluster has removed a node. Such a node would refuse to start, so it
 * is skipped.
 */
export const removedMarkerPath = (settings: ChildSettings): string => join(String(settings['data-dir']), 'REMOVED')

/** Returns the indexes of the nodes that already have a data directory, except the first node. */
function storedNodes(config: Config): number[] {
  const directory = join(config.text('data-dir'), 'nodes')
  const numbers = existsSync(directory) ? readdirSync(directory).map(Number) : []
  return numbers
    .filter((number) => Number.isInteger(number) && number > 1 && number <= nodesMax)
    .map((number) => number - 1)
}

/** Returns the `nodes` setting as a number. `auto` means one node per core. */
export const requestedNodeCount = (config: Config): number | undefined =>
  isAuto(config) ? Math.min(availableParallelism(), nodesMax) : config.optionalNumber('nodes')

const isAuto = (config: Config) => config.resolved.get('nodes')?.value === 'auto'

/**
 * Returns how many nodes `caskade server` runs. The count includes every node that already has a data directory,
 * because the other nodes may need that node for a majority.
 */
export function nodeCount(config: Config): number {
  const stored = Math.max(0, ...storedNodes(config)) + 1
  const requested = requestedNodeCount(config) ?? stored
  if (requested >= stored || isAuto(config)) return Math.max(requested, stored)
  throw new ConfigError(
    `--nodes is ${requested}, but the data directory belongs to ${stored} nodes. To run fewer nodes, remove ` +
      `the last one with "caskade node remove", then delete ${directoryOf(config.text('data-dir'), stored - 1)}`,
  )
}

/** Returns the settings of each node that `caskade server --nodes` runs on this machine. */
export function planMachine(config: Config, count: number): ChildSettings[] {
  if (config.text('store') !== 'lsm') throw new ConfigError('running more than one node needs --store lsm')
  const [host, port] = [reachable(config.text('peer-host')), config.number('peer-port')]
  if (port === 0)
    throw new ConfigError(
      'running more than one node needs a fixed --peer-port, so that the nodes find each other after a restart',
    )
  const members = [0, ...storedNodes(config)].map((index) => addressText({ host, port: portOfChild(port, index) }))
  // Without its data and without `--join`, the first node would bootstrap a second cluster.
  if (members.length > 1 && !config.has('join') && !existsSync(join(config.text('data-dir'), 'CURRENT')))
    throw new ConfigError(
      `the first node has lost its data. To let it rejoin the cluster as a new node, add --join ${members[1]}`,
    )
  const plan = Array.from({ length: count }, (_, index) => ({
    ...(index > 0 && { join: members.join(',') }),
    ...settingsOf(config, index),
  }))
  checkPorts(plan)
  const remaining = plan.filter((settings) => !existsSync(removedMarkerPath(settings)))
  if (remaining.length === 0)
    throw new ConfigError(
      'the cluster has removed all nodes of this data directory: use an empty one. ' +
        `To save records from the old directory, see ${manualPage('runbooks/damaged-member.md#load-saved-records')}`,
    )
  return remaining
}

/**
 * Whether the `--join` list of this machine's first node includes the peer port of the node at `index`. If so, the
 * first node may be unable to bootstrap the cluster until the node at `index` is running too.
 */
export const isInJoinList = (plan: readonly ChildSettings[], index: number): boolean =>
  joinList(String(plan[0]!.join ?? '')).some((text) => addressFrom(text)?.port === plan[index]!['peer-port'])

function settingsOf(config: Config, index: number): ChildSettings {
  const settings: ChildSettings = {}
  // Copy only explicit settings, not defaults, because some settings are valid only in combination with others.
  for (const [name, { value, from }] of config.resolved) if (from !== undefined) settings[name] = value
  for (const [, host] of listeners) settings[host] = config.text(host)
  const directory = resolve(config.text('data-dir'))
  settings['data-dir'] = directoryOf(directory, index)
  settings['backup-dir'] = directoryOf(config.optionalText('backup-dir') ?? `${directory}-backups`, index)
  for (const [name] of listeners) {
    const isOpen = name.endsWith('-tls-port')
      ? config.has('tls-cert-file')
      : name === 'peer-port' || config.boolean('plain-ports')
    if (isOpen && config.has(name)) settings[name] = portOfChild(config.number(name), index)
    else delete settings[name]
  }
  for (const name of advertised) {
    const address = addressFrom(config.optionalText(name) ?? '')
    if (address !== undefined) settings[name] = addressText({ ...address, port: portOfChild(address.port, index) })
  }
  return settings
}

function checkPorts(plan: readonly ChildSettings[]): void {
  const ports = plan.flatMap((settings) => listeners.map(([name]) => Number(settings[name] ?? 0)))
  const wrong = ports.find((port, i) => port > 65_535 || (port !== 0 && ports.indexOf(port) < i))
  if (wrong === undefined) return
  const problem = wrong > 65_535 ? 'is not a valid port' : 'would be used twice'
  throw new ConfigError(
    `${wrong} ${problem}: choose other ports. With --nodes, the ports of each node are 3 higher than those ` +
      'of the previous node',
  )
}
