import { execFile } from 'node:child_process'
import { mkdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { shutDown } from '../operations/machine.js'

interface Numbered {
  readonly number: number
}

/** Packets from the first node do not reach the second one. */
export type CutLink = readonly [from: number, to: number]

export const oneWay = (from: readonly Numbered[], to: readonly Numbered[]): CutLink[] =>
  from.flatMap((a) => to.map((b): CutLink => [a.number, b.number]))
export const bothWays = (a: readonly Numbered[], b: readonly Numbered[]): CutLink[] => [
  ...oneWay(a, b),
  ...oneWay(b, a),
]

const run = ([command, ...args]: readonly string[]) => promisify(execFile)(command!, args)
const words = (text: string) => text.split(' ')
const hostOf = (node: number) => `10.0.${1 + Math.floor(node / 250)}.${1 + (node % 250)}`
const diskBytes = 2 ** 30
const filler = 'filler'

/** Where the data of the nodes is. File systems of their own are in memory, and can be filled. Only ext4 has a page cache. */
type Disks = 'shared' | 'tmpfs' | 'ext4'

export const disksFor = (faults: readonly string[]): Disks =>
  faults.includes('page-cache') ? 'ext4' : faults.includes('disk') ? 'tmpfs' : 'shared'

/**
 * A network namespace for each node, all on one bridge. Clients are on the bridge itself, and reach all nodes whatever
 * is cut. Only for a process that `isolatingCommand` has started: nothing is cleaned up here.
 */
export class Machines {
  readonly disks: Disks
  readonly #directory: string
  #cutNodes: readonly number[] = []

  private constructor(directory: string, disks: Disks) {
    this.#directory = directory
    this.disks = disks
  }

  static async create(directory: string, disks: Disks): Promise<Machines> {
    for (const line of [
      'link set lo up',
      'link add name switch address 02:00:00:00:00:01 up type bridge',
      'address add 10.0.0.1/16 dev switch',
    ])
      await run(['ip', ...words(line)])
    // Killed nodes leave the witnesses of their journals there.
    if (!directory.startsWith('/dev/shm/')) await run(words('mount -t tmpfs memory /dev/shm'))
    if (disks === 'ext4') {
      mkdirSync(join(directory, 'images'))
      await run([...words('mount -t tmpfs images'), join(directory, 'images')])
    }
    return new Machines(directory, disks)
  }

  /** Returns the address of the new machine, and the command that runs another one on it. */
  async add(node: number, dataDirectory: string): Promise<{ host: string; wrapper: string[] }> {
    const [host, namespace, wrapper] = [hostOf(node), this.#namespaceOf(node), this.#on(node)]
    writeFileSync(namespace, '')
    await run(['unshare', `--net=${namespace}`, 'true'])
    await run([...words(`ip link add name cable${node} master switch up type veth peer name eth0 netns`), namespace])
    await run([...wrapper, 'sh', '-ec', `ip address add ${host}/16 dev eth0; ip link set eth0 up; ip link set lo up`])
    mkdirSync(dataDirectory)
    if (this.disks === 'tmpfs')
      await run([...words(`mount -t tmpfs -o size=${diskBytes},mode=700 disk`), dataDirectory])
    if (this.disks === 'ext4') await this.#makeExt4(dataDirectory)
    return { host, wrapper }
  }

  async #makeExt4(dataDirectory: string): Promise<void> {
    const image = this.#imageOf(dataDirectory)
    writeFileSync(image, '')
    truncateSync(image, diskBytes)
    await run([...words('mkfs.ext4 -q -m 0 -E lazy_journal_init=1'), image])
    await this.#mount(dataDirectory)
    rmSync(join(dataDirectory, 'lost+found'), { recursive: true })
    await run(['sync', '--file-system', dataDirectory])
  }

  async #mount(dataDirectory: string): Promise<void> {
    await run([...words('mount -o loop,discard,noinit_itable'), this.#imageOf(dataDirectory), dataDirectory])
  }

  /** Loses what the kernel has not written to the disk of a node that does not run, and mounts the disk again. */
  async losePageCache(dataDirectory: string): Promise<void> {
    await run(['perl', '-e', shutDown, dataDirectory])
    await run(['umount', dataDirectory])
    // The kernel frees the loop device, and with it the old file system, a moment later.
    while ((await run(['losetup', '--associated', this.#imageOf(dataDirectory)])).stdout !== '') await delay(20)
    await this.#mount(dataDirectory)
  }

  #imageOf(dataDirectory: string): string {
    return join(this.#directory, 'images', basename(dataDirectory))
  }

  /** Afterwards exactly these links are cut. Packets are dropped where they arrive, so the sender gets no error. */
  async cut(links: readonly CutLink[]): Promise<void> {
    const receivers = links.map(([, to]) => to)
    const changes = [...new Set([...this.#cutNodes, ...receivers])].map((node) => {
      const drops = links.filter(([, to]) => to === node).map(([from]) => `ip saddr ${hostOf(from)} drop;`)
      const chain = `chain input { type filter hook input priority 0; ${drops.join(' ')} }`
      return run([...this.#on(node), 'nft', `flush ruleset; table ip chaos { ${chain}; }`])
    })
    this.#cutNodes = receivers
    await Promise.all(changes)
  }

  /** Without its cable, a node reaches neither nodes nor clients, and none of them gets an error. */
  async setCable(node: number, isPlugged: boolean): Promise<void> {
    await run(words(`ip link set cable${node} ${isPlugged ? 'master switch' : 'nomaster'}`))
  }

  /** Delays what the node sends. Where the kernel has no `netem`, packets wait up to so long for a slow line. */
  async delay(node: number, ms: number): Promise<void> {
    const queue = (kind: string) => run([...this.#on(node), ...words(`tc qdisc add dev eth0 root ${kind}`)])
    await queue(`netem delay ${ms}ms ${ms / 2}ms`).catch(() => queue(`tbf rate 1mbit burst 4kb latency ${ms}ms`))
  }

  async endDelay(node: number): Promise<void> {
    await run([...this.#on(node), ...words('tc qdisc del dev eth0 root')])
  }

  /** Makes the file system as small as its files, or gives all free space to a file. */
  async fillDisk(dataDirectory: string, attempts = 10): Promise<void> {
    if (this.disks === 'ext4') {
      // It fails when it has taken all space.
      await run(['fallocate', '--length', `${diskBytes}`, join(dataDirectory, filler)]).catch(() => {})
      return
    }
    const { blocks, bfree, bsize } = statfsSync(dataDirectory)
    await resize(dataDirectory, (blocks - bfree) * bsize).catch((error: unknown) => {
      // A file may have grown meanwhile.
      if (attempts === 1) throw error
      return this.fillDisk(dataDirectory, attempts - 1)
    })
  }

  async freeDisk(dataDirectory: string): Promise<void> {
    if (this.disks === 'ext4') rmSync(join(dataDirectory, filler))
    else await resize(dataDirectory, diskBytes)
  }

  #namespaceOf(node: number): string {
    return join(this.#directory, `node${node}.network`)
  }

  #on(node: number): string[] {
    return ['nsenter', `--net=${this.#namespaceOf(node)}`]
  }
}

const resize = (directory: string, bytes: number) =>
  run([...words(`mount --options-mode ignore -o remount,size=${bytes}`), directory])
