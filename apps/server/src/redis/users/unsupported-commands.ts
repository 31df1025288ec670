/**
 * Commands and categories of Redis and Valkey that Caskade does not support. The entries `module` and `sentinel` cover
 * the unsupported subcommands of MODULE and SENTINEL.
 */
const names: ReadonlySet<string> = new Set(
  `@bloom @cms @cuckoo @json @search @tdigest @timeseries @topk bgrewriteaof client|capa
  client|import-source client|pause client|unpause
  clusterscan cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|cancelslotmigrations
  cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslot
  cluster|flushslots cluster|forget cluster|getslotmigrations cluster|links cluster|meet cluster|migrateslots
  cluster|migration cluster|myshardid cluster|replicas cluster|replicate cluster|reset cluster|saveconfig
  cluster|set-config-epoch cluster|setslot cluster|slaves cluster|slot-stats cluster|syncslots commandlog
  command|getkeysandflags config|rewrite debug delex delifeq digest failover fcall fcall_ro function|delete
  function|dump function|kill function|list function|load function|restore function|stats geoadd geodist geohash
  geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore hexpire
  hexpireat hexpiretime hgetdel hgetex hotkeys hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl
  latency|graph lolwut memory|doctor memory|malloc-stats memory|purge memory|stats migrate module msetex
  pfdebug pfselftest psync replconf replicaof restore-asking script|debug script|show
  sentinel sflush shutdown slaveof stralgo swapdb sync trimslots vadd vcard vdim vemb vgetattr vinfo vismember
  vlinks vrandmember vrange vrem vsetattr vsim xackdel xcfgset xdelex xidmprecord xnack`.split(/\s+/),
)

/** Matches the commands of the modules bundled with Redis 8. */
const moduleCommand = /^(?:json|_?ft|search|ts|timeseries|bf|cf|cms|topk|tdigest)\.[\w.]+$/

/**
 * Returns whether a name is a known but unsupported command or category, which a rule may use without effect. Other
 * unknown names are errors, so that a typo such as `-flushal` is not mistaken for a restriction.
 */
export function isUnsupportedCommand(name: string): boolean {
  const parent = /^([^@|]+)\|[\w-]+$/.exec(name)?.[1] ?? name
  return names.has(name) || names.has(parent) || moduleCommand.test(parent)
}
