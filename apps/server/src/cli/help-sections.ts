/** The command list of `caskade --help`. Each heading maps the first word of its commands to a one-line summary. */
export const helpSections: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Run nodes:': {
    server: 'Run a node in the foreground',
    demo: 'Run a temporary local cluster until Ctrl-C',
    config: 'Show the value and source of every setting',
  },
  'Read and write records:': {
    get: 'Print the value of a key',
    put: 'Store a value under a key',
    del: 'Delete a key, or all keys with a prefix',
    scan: 'List records in key order',
    query: 'Find records with a secondary index',
    watch: 'Print a change stream',
  },
  'Set up buckets, indexes and change streams:': {
    bucket: 'Manage buckets: key prefixes with their own settings',
    index: 'Manage secondary indexes on JSON records',
    history: 'Manage the history of writes that change streams read',
  },
  'Import, export and back up:': {
    import: 'Import records from a file or a running Redis',
    export: 'Export records to a file',
    compare: 'Compare all records with those of a running Redis',
    backup: 'Make a backup, or manage a continuous one',
    restore: 'Restore a backup, or recover to a point in time',
  },
  'Operate a cluster:': {
    status: 'Show the health of a node and its cluster',
    doctor: 'Check all nodes for misconfiguration, and suggest fixes',
    explain: "Show a key's replicas, and explain the result of a read",
    node: 'Add, drain, remove and replace nodes',
    replicas: 'Show or change the replication factor',
    upgrade: "Show or raise the cluster's protocol in a rolling upgrade",
  },
  'Secure access and data:': {
    user: 'Manage users and their permissions',
    cert: 'Create a certificate authority and TLS certificates',
    key: 'Manage encryption keys for data files and backups',
  },
  'Maintain storage:': {
    check: 'Verify the checksums of a data directory, or scrub a cluster',
    repair: 'Salvage the intact records of a corrupt data directory',
    compact: 'Reclaim the disk space of dead records',
    convert: 'Copy a data directory to another storage backend',
    dump: 'Print a data file as text',
  },
  'Measure and plan:': {
    bench: 'Benchmark a running node',
    verify: 'Test the consistency guarantees of a running cluster',
    size: 'Estimate how many machines a cluster needs',
  },
  'About this program:': {
    manual: 'Print a page of the manual, or list the pages',
    version: 'Print the version',
  },
}
