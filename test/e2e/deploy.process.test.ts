import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@caskade/loadgen/testing'
import { startNode } from '@caskade/server'
import { caskadePath } from '@caskade/server/processes'
import { validate } from 'dockerfile-utils'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// The files for operators in deploy/.
const root = fileURLToPath(new URL('../../..', import.meta.url))
const read = (path: string) => readFileSync(join(root, path), 'utf8')
const isMissing = (program: string) => spawnSync(program, ['--version']).status !== 0

/** Runs a command with a file of this name and text, and returns what it prints. */
function check([program, ...args]: string[], name: string, text: string): string {
  using directory = new TemporaryDirectory()
  writeFileSync(join(directory.path, name), text)
  const { status, stdout, stderr } = spawnSync(program!, [...args, join(directory.path, name)], { encoding: 'utf8' })
  expect(status, stdout + stderr).toBe(0)
  return stdout + stderr
}

const alertsPath = 'deploy/prometheus-alerts.yml'
const panels: { targets: { expr: string }[] }[] = JSON.parse(read('deploy/grafana-dashboard.json')).panels
const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr.replaceAll('$__rate_interval', '1m')))

const latency = 'caskade_resp_request_duration_seconds'

/** By alert: metrics with a value for each minute, good for half an hour and then bad. */
const histories = {
  CaskadeNodeDown: ['up{job="caskade"}', '1x30 0x30'],
  CaskadePartitionsWithoutLeader: ['caskade_cluster_partitions_without_leader', '0x29 341x31'],
  CaskadeBucketsWithoutQuorum: ['caskade_cluster_buckets_without_quorum', '0x29 1x31'],
  CaskadePartitionsStalled: ['caskade_cluster_partitions_stalled', '0x54 1x5'],
  CaskadeWritesRefused: ['caskade_store_writes_refused', '0x30 1x30'],
  CaskadeFewerCopies: ['caskade_cluster_partitions_with_fewer_copies', '0x25 1024x35'],
  CaskadeNoNewCopies: ['caskade_cluster_recopy_nodes{phase="held"}', '0x25 1x35'],
  CaskadeLinkBroken: ['caskade_cluster_broken_links', '0x30 1x30'],
  CaskadeEtcdUnusable: ['caskade_cluster_etcd_unusable', '0x30 1x30'],
  CaskadeNotReady: ['caskade_ready', '1x30 0x30'],
  CaskadeOverloaded: ['caskade_event_loop_delay_p99_seconds', '0.01x30 0.3x30'],
  CaskadeCompactionBehind: ['caskade_store_lsm_paused_seconds', '0+1x30 31+30x30'],
  CaskadeRedisLatency: [
    ...[`${latency}_bucket{kind="write",le="0.01"}`, '0+995x30 30830+980x30'],
    ...[`${latency}_bucket{kind="write",le="0.025"}`, '0+1000x61'],
    ...[`${latency}_bucket{kind="write",le="+Inf"}`, '0+1000x61'],
    ...[`${latency}_bucket{kind="blocking",le="+Inf"}`, '0+1000x61'],
    ...[`${latency}_count`, '0+2000x61'],
  ],
  CaskadeRedisErrors: [
    ...['caskade_resp_errors_total{code="TRYAGAIN"}', '0+5x30 170+20x30'],
    ...['caskade_resp_errors_total{code="NOSCRIPT"}', '0+500x61'],
    ...[`${latency}_count`, '0+10000x61'],
  ],
  CaskadeHttpErrors: ['caskade_http_request_duration_seconds_count{status="503"}', '0+1x30 31+60x30'],
  CaskadeCollectionStopped: ['caskade_cluster_collection_stopped', '0x30 1x30'],
  CaskadeChangesUnpublished: ['caskade_history_unpublished_seconds', '0.05x30 60+60x30'],
  CaskadeDamage: ['caskade_cluster_partitions_damaged', '0x30 5x30'],
  CaskadeWritesMayBeLost: ['caskade_cluster_partitions_with_losses', '0x30 1x30'],
  CaskadeNodeUnfit: ['caskade_cluster_unfit{member="2",reason="starved"}', '0x30 1x30'],
  CaskadeClockDiffers: ['caskade_cluster_clock_offset_seconds', '0.1x30 -3600x30'],
  CaskadeNoBackup: ['caskade_backup_time_seconds', '-91800x60'],
  CaskadeBackupBehind: ['caskade_backup_restorable_time_seconds', '1+60x30 1801x30'],
  CaskadeBackupProblem: ['caskade_backup_problems', '0x30 1x30'],
  CaskadeBackupNotProven: ['caskade_backup_proven_time_seconds', '-689400x60'],
  CaskadeCertificateExpires: ['caskade_certificate_expiry_timestamp_seconds', '1211460x60'],
}

test.skipIf(isMissing('promtool'))('each alert fires for its problem, and not before', () => {
  expect(read(alertsPath).match(/(?<=alert: )\w+/g)).toEqual(Object.keys(histories))
  const expr = 'count by (alertname) (ALERTS{alertstate="firing"})'
  const tests = Object.entries(histories).map(([name, pairs]) => ({
    interval: '1m',
    input_series: pairs.flatMap((series, i) => (i % 2 === 0 ? [{ series, values: pairs[i + 1] }] : [])),
    promql_expr_test: [
      { expr, eval_time: '30m', exp_samples: [] },
      { expr, eval_time: '55m', exp_samples: [{ labels: `{alertname="${name}"}`, value: 1 }] },
    ],
  }))
  check(['promtool', 'test', 'rules'], 'test.yml', JSON.stringify({ rule_files: [join(root, alertsPath)], tests }))
})

test.skipIf(isMissing('promtool'))('the queries of the dashboard are valid', () => {
  const rules = queries.map((expr, i) => ({ record: `query${i}`, expr }))
  check(['promtool', 'check', 'rules'], 'rules.yml', JSON.stringify({ groups: [{ name: 'dashboard', rules }] }))
})

test('a node has all metrics that the alerts and the dashboard use', async () => {
  using directory = new TemporaryDirectory()
  const node = await startNode({ dataDir: directory.path, respPort: 0, httpPort: 0 })
  const metrics = await (await fetch(`http://127.0.0.1:${node.http.port}/metrics`)).text()
  await node.close()
  for (const name of `${read(alertsPath)} ${queries}`.match(/\b(caskade|process)_\w+/g)!)
    expect(metrics).toContain(
      `# TYPE ${name.replace(/_(count|bucket)$/, ' histogram')}${/_(count|bucket)$/.test(name) ? '\n' : ' '}`,
    )
})

test('the systemd unit is the one of the guide, whose commands are tested', () => {
  expect(read('docs/operations/run-as-a-service.md')).toContain(
    `caskade.service\n${read('deploy/caskade.service')}\`\`\``,
  )
  expect(read('docs/operations/run-as-a-service.md')).toContain(
    `secure.conf\n${read('deploy/caskade-secure.conf')}\`\`\``,
  )
})

test.skipIf(isMissing('systemd-analyze')).each(['caskade.service', 'caskade-backup.service'])(
  'systemd finds nothing wrong in %s',
  (name) => {
    // It looks for the programs, which need not be installed here.
    const unit = read(`deploy/${name}`).replace(/^(Exec\w+=\+?)\w+/gm, '$1true')
    expect(check(['systemd-analyze', 'verify'], name, unit)).not.toContain(name)
  },
)

test('systemd keeps the witnesses of a crashed node, and hides its files from other users', () => {
  const unit = read('deploy/caskade.service') + read('deploy/caskade-secure.conf')
  expect(unit).not.toMatch(/^(DynamicUser|RemoveIPC|TemporaryFileSystem)=/m)
  for (const line of ['User=caskade', 'StateDirectory=caskade', 'StateDirectoryMode=0700', 'ProtectSystem=strict'])
    expect(unit.split('\n')).toContain(line)
})

test('the unit waits for addresses, and systemd never gives up on a node whose address comes late', () => {
  const unit = read('deploy/caskade.service')
  for (const line of [/^Wants=.*network-online/m, /^After=.*network-online/m, /^Restart=always/m, /^RestartSec=[1-9]/m])
    expect(unit).toMatch(line)
  // It has no effect in another section.
  expect(unit.split('[Service]')[0]).toContain('\nStartLimitIntervalSec=0\n')
})

test.skipIf(isMissing('systemd-analyze')).each(['password', 'secure'])(
  "systemd finds nothing wrong in the guide's %s.conf",
  (name) => {
    const [, lines] = new RegExp(`${name}\\.conf\\n(.*?)\`\`\``, 's').exec(read('docs/operations/run-as-a-service.md'))!
    const unit = `${lines!.replace(/%d/g, '/run/credentials/caskade.service')}ExecStart=true\n`
    expect(check(['systemd-analyze', 'verify'], 'caskade.service', unit)).not.toContain('caskade.service')
  },
)

const dockerfile = read('deploy/Dockerfile')

test('the Dockerfile is valid, and packs all packages that the server needs', () => {
  expect(validate(dockerfile)).toEqual([])
  const paths = /for package in (.*);/.exec(dockerfile)![1]!.split(' ')
  const needed = paths.flatMap((path) => read(`${path}/package.json`).match(/(?<="@caskade\/)\w+/g)!)
  expect(new Set(needed)).toEqual(new Set(['server', ...paths.map((path) => basename(path))]))
})

test('with the settings of the Dockerfile, a node needs a password and passes the health check', async () => {
  using directory = new TemporaryDirectory()
  const [httpPort] = await freePorts(1)
  const settings = dockerfile.replaceAll('/var/lib/caskade', directory.path).match(/CASKADE_\w+=\S+/g)!
  const env = {
    ...Object.fromEntries(settings.map((each) => each.split('='))),
    CASKADE_HTTP_PORT: httpPort,
    CASKADE_RESP_PORT: 0,
    CASKADE_PEER_PORT: 0,
  }
  const argsOf = (pattern: RegExp) => [caskadePath, ...JSON.parse(`[${pattern.exec(dockerfile)![1]}`)]
  expect(String(spawnSync(process.execPath, argsOf(/^CMD \[(.*)/m), { env }).stderr)).toContain('there is no password')
  env.CASKADE_PASSWORD = crypto.randomUUID()
  const node = spawn(process.execPath, argsOf(/^CMD \[(.*)/m), { env })
  await once(node.stdout, 'data')
  const { stdout } = spawnSync(process.execPath, argsOf(/^HEALTHCHECK .* \["caskade",(.*)/m), { env })
  node.kill()
  await once(node, 'close')
  expect(String(stdout)).toContain(join(directory.path, 'data'))
})
