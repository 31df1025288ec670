import { expect, test } from 'vitest'
import { loadConfig } from '../../config/load-config.js'
import { type NodeConfig, nodeConfigFrom, resolveNodeConfig } from '../../config/node-config.js'
import { advertisedToClients, advertisedToPeers, asSeenAt } from './advertised-addresses.js'

const any = { respHost: '0.0.0.0', httpHost: '::' }

test.each<[Partial<NodeConfig>, string]>([
  [{ advertise: 'a' }, '127.0.0.1:1 127.0.0.1:2 127.0.0.1:3'],
  [any, '10.0.0.9:1 10.0.0.9:2 10.0.0.9:3'],
  [{ ...any, peerHost: '10.0.0.1' }, '10.0.0.1:1 10.0.0.1:2 10.0.0.1:3'],
  [{ ...any, advertise: 'a:9', advertiseResp: 'r' }, 'r:1 a:2 r:3'],
  [{ advertiseResp: 'r:8', advertiseHttp: '[::2]' }, 'r:8 [::2]:2 r:8'],
])('with %j, a client that asks at 10.0.0.9 is told %s', (config, expected) => {
  const addresses = advertisedToClients(resolveNodeConfig(config), { resp: 1, http: 2, clusterClient: 3 })
  expect(Object.values(asSeenAt('::ffff:10.0.0.9', addresses)).join(' ')).toBe(expected)
})

test('a node that listens on all addresses tells other nodes one of them', () => {
  expect(advertisedToPeers(resolveNodeConfig({ peerHost: '0.0.0.0' })).host).toMatch(/^[1-9][\d.]+$/)
})

test.each(['0.0.0.0', '[::]:1', 'a:0', 'a:65536', 'a b', 'http://a', ''])('"%s" cannot be advertised', async (text) => {
  await expect(nodeConfigFrom(await loadConfig({ 'advertise-resp': text }, {}), '')).rejects.toThrow(
    '--advertise-resp must be',
  )
})
