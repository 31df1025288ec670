import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ciCases } from '@caskade/engine/testing'
import { caskadePath } from '@caskade/server/processes'
import { expect, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { type Container, type ContainerSpec, Containers, canRunContainers } from './containers.js'

// Starts the nodes of deploy/kubernetes.yaml and deploy/compose.yaml with their arguments, variables, ports and paths.
const { parse, parseAllDocuments } = createRequire(caskadePath)('yaml')
const read = (name: string) => readFileSync(new URL(`../../../deploy/${name}`, import.meta.url), 'utf8')
const patiently = { timeout: 90_000, interval: 200 }
const password = 'correct-horse'

const dockerfile = read('Dockerfile')
const image = {
  args: JSON.parse(/^CMD (.*)/m.exec(dockerfile)![1]!) as string[],
  env: {
    ...Object.fromEntries(dockerfile.match(/CASKADE_\w+=\S+/g)!.map((each) => each.split('='))),
    // Only so that the test takes less time.
    CASKADE_TEST_PARTITIONS: '16',
  } as Record<string, string>,
}

interface Deployment {
  readonly specs: ContainerSpec[]
  readonly probes: { port: number; live: string; ready: string }
}

/** Runs the commands at the top of a file that make its secrets. */
function makeSecrets(name: string, directory: string): void {
  const commands = read(name).match(/(?<=^# {3})(caskade|\(umask) .*/gm)!
  const script = [`caskade() { '${process.execPath}' '${caskadePath}' "$@"; }`, ...commands].join('\n')
  execFileSync('sh', ['-ec', script.replaceAll('NAMESPACE', 'shop')], { cwd: directory })
}

/** Puts the files into one directory, as a platform does for a container. Clients get the authority. */
function mountOf(directory: string, name: string, files: readonly string[]): string {
  mkdirSync(join(directory, name))
  for (const file of files) copyFileSync(join(directory, file), join(directory, name, basename(file)))
  copyFileSync(join(directory, name, 'ca.crt'), join(directory, 'ca.crt'))
  return join(directory, name)
}

function ofKubernetes(directory: string): Deployment {
  const objects = parseAllDocuments(read('kubernetes.yaml')).map((each: { toJS(): unknown }) => each.toJS())
  const ofKind = (kind: string) => objects.filter((each: { kind: string }) => each.kind === kind)
  const named = (name: string) => (each: { name?: string; metadata?: { name: string } }) =>
    (each.metadata ?? each).name === name
  const [{ metadata, spec }] = ofKind('StatefulSet')
  const [container] = spec.template.spec.containers
  // Otherwise the second pod would not be made, or not be found, until the first one is ready.
  expect(spec.podManagementPolicy).toBe('Parallel')
  expect(ofKind('Service').find(named(spec.serviceName)).spec).toMatchObject({
    clusterIP: 'None',
    publishNotReadyAddresses: true,
    selector: spec.template.metadata.labels,
  })
  const [secret, witnesses] = spec.template.spec.volumes
  expect(witnesses.emptyDir.medium).toBe('Memory')
  makeSecrets('kubernetes.yaml', directory)
  mountOf(directory, secret.name, read('kubernetes.yaml').match(/(?<=--from-file=)\S+/g)!)
  writeFileSync(join(directory, secret.name, 'password'), password, { mode: secret.secret.defaultMode })
  const specs = Array.from({ length: spec.replicas }, (_, i): ContainerSpec => {
    const pod = `${metadata.name}-${i}`
    const fields: Record<string, string> = { 'metadata.name': pod, 'metadata.namespace': 'shop' }
    const env = { ...image.env, CASKADE_PORT: 'tcp://10.96.0.2:7379', CASKADE_SERVICE_HOST: '10.96.0.2' } as Record<
      string,
      string
    >
    for (const { name, value, valueFrom } of container.env)
      env[name] = valueFrom
        ? fields[valueFrom.fieldRef.fieldPath]
        : value.replace(/\$\((\w+)\)/g, (all: string, other: string) => env[other] ?? all)
    const mounts = container.volumeMounts.map(({ name, mountPath }: Record<string, string>) => [
      mountPath,
      join(directory, [witnesses, ...spec.volumeClaimTemplates].some(named(name!)) ? `${name}-${pod}` : name!),
    ])
    const names = [`${pod}.${spec.serviceName}`, `${pod}.${spec.serviceName}.shop.svc`]
    return { hostname: pod, names, args: container.args, env, mounts: Object.fromEntries(mounts) }
  })
  const [live, ready] = [container.livenessProbe.httpGet, container.readinessProbe.httpGet]
  expect([live.port, live.scheme, ready.scheme]).toEqual([ready.port, 'HTTPS', 'HTTPS'])
  return {
    specs,
    probes: { port: container.ports.find(named(live.port)).containerPort, live: live.path, ready: ready.path },
  }
}

function ofCompose(directory: string): Deployment {
  const {
    services: { witnesses, ...services },
    secrets,
    volumes: declared,
  } = parse(read('compose.yaml').replace(/\$\{CASKADE_PASSWORD:\?[^}]*\}/, password), {
    merge: true,
  })
  expect(declared[witnesses.volumes[0].split(':')[0]].driver_opts.type).toBe('tmpfs')
  makeSecrets('compose.yaml', directory)
  const specs = Object.keys(services).map((name): ContainerSpec => {
    const { hostname, command = image.args, environment, volumes, ports } = services[name]
    const files = services[name].secrets.map((secret: string) => join('deploy', secrets[secret].file))
    const mounts = volumes.map((each: string) => [each.split(':')[1], join(directory, each.split(':')[0]!)])
    return {
      hostname,
      names: [name],
      args: command,
      ports,
      env: { ...image.env, ...environment },
      mounts: { ...Object.fromEntries(mounts), '/run/secrets': mountOf(directory, `secrets-${name}`, files) },
    }
  })
  return { specs, probes: { port: 9380, live: '/livez', ready: '/readyz' } }
}

const deployments = [
  ['Kubernetes', ofKubernetes],
  ['Compose', ofCompose],
] as const

test.skipIf(!canRunContainers).each(ciCases(deployments, 0))(
  'the nodes of %s found a cluster, and keep it when the first is emptied, when all addresses change, and when two crash',
  async (_, deploymentIn) => {
    using directory = new TemporaryDirectory()
    const { specs, probes } = deploymentIn(directory.path)
    await using containers = await Containers.open(directory.path)
    const volumeOf = (i: number) => specs[i]!.mounts['/var/lib/caskade']!
    const start = (i: number) => {
      for (const outside of Object.values(specs[i]!.mounts)) mkdirSync(outside, { recursive: true })
      return containers.start(specs[i]!)
    }
    const publish = (nodes: Container[]) => {
      for (const [i, node] of nodes.entries()) containers.publish(specs[i]!, node)
    }
    const ask = (node: Container, path: string, ...options: string[]) =>
      containers.curl(node, probes.port, `/api/v1/${path}`, '--user', `:${password}`, ...options)
    const until = (node: Container, path: string, expected: string | RegExp) =>
      vi.waitFor(
        async () =>
          expect(await containers.curl(node, probes.port, path).catch(String), node.output()).toMatch(expected),
        patiently,
      )
    const untilHealthy = (nodes: Container[]) =>
      vi.waitFor(async () => {
        for (const node of nodes) {
          const report = JSON.parse((await ask(node, 'cluster')).slice(4))
          expect(report, node.output()).toMatchObject({
            withoutLeader: 0,
            withFewerCopies: 0,
            spareNodes: 1,
            nodes: { length: 3 },
          })
          expect(await containers.curl(node, probes.port, probes.ready)).toBe('200 {"status":"ready"}')
        }
      }, patiently)
    const lock = (node: Container, holder: string) =>
      ask(
        node,
        'kv/lock',
        '-X',
        'PUT',
        '-H',
        'If-None-Match: *',
        '-H',
        'Content-Type: application/octet-stream',
        '-d',
        holder,
      )
    const waits =
      /^503 \{"status":"not ready","reasons":\["the node is starting, and it is waiting for (any member|these addresses)[a-z, -]*"\]\}$/

    // Alone, and before any name resolves.
    const early = start(0)
    await until(early, probes.ready, waits)
    await until(early, probes.live, '200 {"status":"alive"}')
    expect(await early.stop()).toBe(0)

    let nodes = [0, 1, 2].map(start)
    for (const node of nodes) await until(node, probes.ready, waits)
    publish(nodes)
    await untilHealthy(nodes)
    expect(await lock(nodes[0]!, 'A')).toMatch(/^20/)
    // No port is plain, and the certificate names each advertised host.
    for (const node of nodes) expect(node.output()).not.toContain('unsafe-setup')
    for (const path of ['/metrics', '/api/v1/kv/lock']) await until(nodes[0]!, path, /^401 /)
    if (specs[0]!.ports !== undefined) {
      const published = nodes.map(({ address }, i) => ({ address, ports: specs[i]!.ports }))
      const main = fileURLToPath(new URL('compose-host-main.js', import.meta.url))
      const command = [process.execPath, main, JSON.stringify([published, join(directory.path, 'ca.crt'), password])]
      await vi.waitFor(
        async () =>
          expect(JSON.parse(await containers.onHost(command))).toEqual({ read: 30, listed: 30, sentinels: 3 }),
        patiently,
      )
    }

    await nodes[0]!.stop('SIGKILL')
    rmSync(volumeOf(0), { recursive: true })
    nodes[0] = start(0)
    publish(nodes)
    await untilHealthy(nodes)
    expect(await lock(nodes[0], 'B')).toMatch(/^412 /)

    expect(await Promise.all(nodes.map((node) => node.stop()))).toEqual([0, 0, 0])
    nodes = [0, 1, 2].map(start)
    for (const node of nodes) await until(node, probes.ready, /^503 /)
    publish(nodes)
    await untilHealthy(nodes)
    for (const node of nodes) expect(await ask(node, 'kv/lock', '-H', 'Accept: application/octet-stream')).toBe('200 A')

    // After a power cut, these two would have to wait for the third.
    await nodes.pop()!.stop()
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')))
    nodes = [0, 1].map(start)
    publish(nodes)
    await vi.waitFor(async () => expect(await lock(nodes[0]!, 'B')).toMatch(/^412 /), patiently)
    for (const node of nodes) await until(node, probes.ready, /^200 /)
  },
  300_000,
)
