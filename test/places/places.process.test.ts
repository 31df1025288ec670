import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { sizeForMemory } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { caskadePath, nodeFlags, ServerProcess } from '@caskade/server/processes'
import { open } from 'caskade'
import { describe, expect, test } from 'vitest'
import { Shell } from '../support/shell.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// Alpine, new volumes, and containers with little memory.
const run = promisify(execFile)
const caskade = (...args: string[]) => run(process.execPath, [caskadePath, ...args])
const MiB = 2 ** 20

describe('the flags of V8', () => {
  const firstLine = readFileSync(caskadePath, 'utf8').split('\n')[0]!

  test('are not in the first line of the command, for which env would need -S', () => {
    expect(firstLine).toBe('#!/usr/bin/env node')
  })

  test.runIf(process.platform === 'linux')(
    "reach a node that is started by BusyBox's env, in the same process",
    async () => {
      using directory = new TemporaryDirectory()
      const env = spawnSync('busybox', ['true']).status === 0 ? 'busybox env' : 'env'
      const PATH = [dirname(process.execPath), process.env.PATH].join(delimiter)
      await using shell = new Shell(directory.path, { ...process.env, PATH })
      // As the kernel runs it: all after the interpreter is one argument.
      const command = `${env} '${firstLine.replace(/^\S+ /, '')}' '${caskadePath}' --resp-port 0 --http-port 0 --peer-port 0`
      const [, pid] = /\(process (\d+)/.exec(await shell.run(`${command} &`, /Ctrl-C/))!
      expect(await shell.run('echo $!')).toBe(pid)
      expect(
        readFileSync(`/proc/${pid}/cmdline`, 'utf8')
          .split('\0')
          .slice(1, 1 + nodeFlags.length),
      ).toEqual(nodeFlags)
      expect(await shell.run('kill $!; wait $!; echo $?')).toMatch(/Stopped\.\n0$/)
    },
  )
})

test('the root of a new volume is an empty directory, for every command', async () => {
  using directory = new TemporaryDirectory()
  const at = (name: string) => join(directory.path, name)
  const volumes = ['backup', 'restored', 'converted'].map(at)
  for (const volume of volumes)
    for (const name of ['lost+found', '.snapshot', '._.Trashes', 'System Volume Information'])
      mkdirSync(join(volume, name), { recursive: true })
  const db = await open(at('data'))
  await db.put('greeting', 'hello')
  await db.backup(at('backup'))
  await db.close()
  await caskade('restore', at('backup'), '--data-dir', at('restored'))
  await caskade('convert', at('restored'), at('converted'))
  for (const volume of volumes) {
    await using copy = await open(volume)
    expect(await copy.get('greeting')).toBe('hello')
    expect(readdirSync(volume)).toContain('lost+found')
  }
  mkdirSync(at('used/lost+found'), { recursive: true })
  writeFileSync(at('used/notes'), '')
  await expect(caskade('restore', at('backup'), '--data-dir', at('used'))).rejects.toThrow('it contains notes')
})

describe('a limit of memory', () => {
  test.each([
    [Number.POSITIVE_INFINITY, 64],
    [2048, 64],
    [2047, 32],
    [512, 16],
    [256, 8],
    [1, 2],
  ])('of %d MiB gives a cache of %d MiB', (limit, size) =>
    expect(sizeForMemory(64 * MiB, limit * MiB)).toBe(size * MiB),
  )

  async function clientBytesOf(port: number): Promise<number> {
    const client = await RespClient.connect(port)
    const reply = await client.call('CONFIG', 'GET', 'maxmemory-clients')
    client.close()
    return Number(/(\d+)\r\n$/.exec(reply)![1])
  }

  /** Shows a process the files of a cgroup with this limit, of either version, in a mount namespace of its own. */
  const inContainer = (bytes: number) => [
    ...['unshare', '--mount', '--cgroup', 'sh', '-ec'],
    `mount -t tmpfs none /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory
     for name in memory.max memory.high memory/memory.limit_in_bytes memory/memory.soft_limit_in_bytes; do
       echo ${bytes} > /sys/fs/cgroup/$name
     done; exec "$@"`,
    'sh',
  ]
  const runInContainer = (bytes: number, ...args: string[]) =>
    spawnSync('unshare', [...inContainer(bytes).slice(1), process.execPath, ...args], {
      encoding: 'utf8',
      cwd: dirname(caskadePath),
    })

  test.runIf(runInContainer(256 * MiB, '--version').status === 0)(
    'of a container is found by node and library',
    async () => {
      const printed = runInContainer(256 * MiB, caskadePath, 'config', 'print', '--memtable-bytes', '1m').stdout
      expect(printed).toMatch(/^cache-bytes +8388608 /m)
      expect(printed).toMatch(/^memtable-bytes +1048576 /m)

      using directory = new TemporaryDirectory()
      const server = await ServerProcess.start({
        directory: join(directory.path, 'node'),
        args: ['--peer-port', '0'],
        wrapper: inContainer(256 * MiB),
      })
      expect(await clientBytesOf(server.respPort).finally(() => server.signal('SIGKILL'))).toBe(64 * MiB)

      const program = `const store = await (await import('@caskade/engine')).openStore(process.argv[1])
      for (let i = 0; i < 400; i++) await store.put(Buffer.from('key' + i), Buffer.alloc(100_000))
      await store.flush()
      console.log(store.stats().details['lsm.flushes'])
      await store.close()`
      const { stdout } = runInContainer(256 * MiB, '--input-type=module', '-e', program, join(directory.path, 'store'))
      expect(Number(stdout)).toBeGreaterThanOrEqual(5)
    },
  )

  test.runIf(runInContainer(256 * MiB, '--version').status === 0)(
    'of a systemd slice is found by node and library',
    () => {
      using directory = new TemporaryDirectory()
      const script = `mkdir -p db.slice/caskade.service
      echo ${256 * MiB} > db.slice/memory.max
      echo max > db.slice/caskade.service/memory.max
      echo 0::/db.slice/caskade.service > cgroup
      echo "30 24 0:26 / $PWD rw - cgroup2 cgroup2 rw" > mountinfo
      for name in cgroup mountinfo; do mount --bind $name /proc/$$/$name; done
      cd "$0"; exec "$@"`
      const runInSlice = (...args: string[]): string =>
        spawnSync('unshare', ['--mount', 'sh', '-ec', script, dirname(caskadePath), process.execPath, ...args], {
          encoding: 'utf8',
          cwd: directory.path,
        }).stdout
      expect(runInSlice(caskadePath, 'config', 'print')).toMatch(/^cache-bytes +8388608 /m)
      expect(Number(runInSlice('-p', `String(require('@caskade/engine').memoryLimitBytes())`))).toBe(256 * MiB)
    },
  )

  test.runIf(process.platform === 'linux')('can be given, and is shared by the nodes of a machine', async () => {
    using directory = new TemporaryDirectory()
    await using shell = new Shell(directory.path, { ...process.env, CASKADE_TEST_PARTITIONS: '16' })
    // On an address of their own, the nodes can have fixed ports.
    const ports = `--resp-port 0 --http-port 0 --peer-host 127.23.${(process.pid >> 8) & 255}.${process.pid & 255} --peer-port 6402`
    const command = `'${process.execPath}' '${caskadePath}' --nodes 2 --memory-limit-bytes 1GiB ${ports}`
    const [, port] = /^2 +127\.0\.0\.1:(\d+)/m.exec(await shell.run(`${command} &`, /Ctrl-C/))!
    expect(await clientBytesOf(Number(port))).toBe(128 * MiB)
    await shell.run('kill $!; wait $!')
  })
})
