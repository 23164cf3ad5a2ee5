/**
 * The command line. Each command is loaded when it is called, so that `--help` is quick and a node carries no shell.
 *
 * Exit status: 0 done, 1 failed, 2 misused.
 */
import './own-modules.ts'
import { Argument, Command, CommanderError, Option } from 'commander'
import { version } from '../base/index.ts'
import { addBackupCommands, append, defaultUrl } from './backup/backup-commands.ts'
import { addDiagnoseCommands } from './diagnose/diagnose-commands.ts'
import { addImportCommand } from './import/import-commands.ts'
import { addMigrateCommands } from './migrate/migrate-command.ts'
import { explain } from './terminal.ts'

// Node can deadlock at exit while a compiler thread waits for a garbage collection (nodejs/node#54918).
process.on('exit', () => globalThis.gc?.())

const program = new Command('lattice')
  .description('LatticeDB: a distributed, PostgreSQL-compatible database')
  .version(version)
  .exitOverride()
  .showHelpAfterError()

program
  .command('start')
  .description('run a node in the foreground')
  .option('--data <directory>', 'data directory')
  .option('--threads <number|auto>', "threads for the node's statements; auto is one per core (default: as needed)")
  .option('--processes <number|auto>', 'run several stores behind the PostgreSQL port; auto is one per core')
  .option('--pg <host:port>', 'PostgreSQL listen address (default 127.0.0.1:7432)')
  .option('--socket <directory>', 'directory for an additional Unix domain socket')
  .option('--http <host:port>', 'HTTP listen address (default 127.0.0.1:7480)')
  .option('--config <file>', 'JSON configuration file; flags override it')
  .option('--init <file>', 'SQL script to run once, if the database is empty')
  .option('--engine <name>', 'lsm (default), sqlite, rocksdb or lmdb')
  .option('--memory <size>', 'memory budget, such as 4GiB (default: set by the container, or a third of the machine)')
  .option('--compaction <strategy>', 'leveled (default) or size-tiered')
  .option('--key-file <file>', 'master key for encryption at rest: 32 random bytes')
  .option('--key-command <command>', 'shell command that prints the master key')
  .option('--old-key-file <file>', 'previous master key, to change to the new one at startup')
  .option('--encrypt-existing', 'encrypt a data directory that holds plaintext')
  .option('--cipher <name>', 'aes-256-gcm (default) or chacha20-poly1305')
  .option('--cold <location>', 'directory or s3:// location of old SSTables')
  .option('--cold-after <seconds>', 'age at which SSTables move there (default 7 days)', Number)
  .option('--cold-cache <size>', 'local cache of the cold store (default 1GiB)')
  .option('--peer <host:port>', 'listen address for other nodes; enables cluster mode')
  .option('--advertise <host:port>', 'address that other nodes connect to, if it differs from --peer')
  .option('--join <host:port,...>', 'peer addresses of existing cluster members')
  .option('--locality <tiers>', 'failure domains, widest first: region=eu,zone=a,host=h1')
  .option('--node-id <number>', 'node id to request when joining', Number)
  .option('--replicas <number>', 'replication factor (default 3)', Number)
  .option('--role <role>', 'storage, read_replica or gateway (default: derived from disk and CPU)')
  .option('--capacity <number>', 'relative share of quorum tables (default 1)', Number)
  .option('--broker <url>', 'message broker of stream tables: kafka://, amqp://, nats:// or http://')
  .option('--peer-name <name>', "this database's name among the peers of stream tables")
  .option('--peer-cert <file>', 'TLS certificate for connections between nodes')
  .option('--peer-key <file>', 'private key of --peer-cert')
  .option('--peer-ca <file>', 'CA certificate of the cluster')
  .option('--archive <destination>', 'archive continuously to a directory or s3://bucket/prefix')
  .option('--archive-key-file <file>', 'file of 32 random bytes that encrypts the archive')
  .option('--standby-of <destination>', "run as a read-only standby that follows a primary's archive")
  .option('--standby-key-file <file>', 'key file of that archive')
  .option('--insecure', 'accept remote connections without TLS or passwords')
  .addOption(new Option('--log <level>', 'minimum log level').choices(['debug', 'info', 'warn', 'error', 'silent']))
  .action(async (options) => {
    const { runStart } = await import('./server/start-command.ts')
    await runStart(options)
  })

// The supervisor of `start --processes` runs this. The argument identifies the process in `ps`.
program.command('store <directory>', { hidden: true }).action(async () => {
  const { runStore } = await import('./supervisor/store.ts')
  await runStore()
})

program
  .command('demo')
  .description('run a local cluster with sample data and an SQL shell')
  .option('--nodes <number>', 'number of nodes; 1 runs a standalone node', Number, 3)
  .option('--data <directory>', 'data directory', '.lattice/demo')
  .option('--pg <host:port>', 'PostgreSQL address of node 1; other nodes use the following ports', '127.0.0.1:7432')
  .option('--http <host:port>', 'HTTP address of node 1', '127.0.0.1:7480')
  .option('--peer <host:port>', 'peer address of node 1', '127.0.0.1:7400')
  .option('--empty', 'do not load the sample data')
  .option('--no-shell', 'do not open the SQL shell')
  .action(async (options) => {
    const { runDemo } = await import('./demo/demo-command.ts')
    await runDemo(options)
  })

program
  .command('sql')
  .description('open an SQL shell, or run SQL from -c, a file or standard input')
  .argument('[target]', 'connection string or data directory', 'postgres://lattice@127.0.0.1:7432/lattice')
  .option('-c, --command <sql>', 'run SQL and exit; repeatable', (text: string, all: string[] = []) => [...all, text])
  .option('-f, --file <path>', 'run a script or plain pg_dump file and exit')
  .option('--encoding <name>', 'encoding of scripts, such as windows-1252 (default utf-8)')
  .addOption(new Option('--format <name>', 'output format').choices(['table', 'expanded', 'auto', 'csv', 'json']))
  .option('-q, --quiet', 'do not print command tags')
  .option('--continue', 'continue after an error')
  .option('--key-file <file>', 'master key of an encrypted directory that no process holds')
  .action(async (url, options) => {
    const { runSql } = await import('./shell/sql-command.ts')
    process.exitCode = await runSql(url, options)
  })

program
  .command('status')
  .description('show node and cluster status')
  .option('--http <host:port>', 'HTTP address of the node', '127.0.0.1:7480')
  .option('--json', 'print JSON')
  .action(async (options) => {
    const { runStatus } = await import('./admin/status-command.ts')
    process.exitCode = await runStatus(options.http, options.json === true, (text) => void process.stdout.write(text))
  })

program
  .command('decommission')
  .description('move all replicas off a node and remove it from the cluster')
  .argument('<node>', 'node id', Number)
  .option('--http <host:port>', 'HTTP address of any node', '127.0.0.1:7480')
  .action(async (node, options) => {
    const { runDecommission } = await import('./admin/decommission-command.ts')
    await runDecommission(node, options.http, (text) => void process.stdout.write(text))
  })

addDiagnoseCommands(program)
addImportCommand(program)
addMigrateCommands(program)
addBackupCommands(program)

program
  .command('promote')
  .description('make a standby writable, after it has replayed all of the archive that it can reach')
  .option('--url <url>', 'connection string of a superuser on the standby', defaultUrl)
  .option('--primary <url>', 'planned switchover: first wait for all that this primary has committed')
  .option('--no-fence', 'leave the old primary running, as in a drill')
  .option('--timeout <seconds>', 'time limit of each wait', Number, 60)
  .action(async (options) => {
    const { runPromote } = await import('./admin/promote-command.ts')
    await runPromote(options)
  })

program
  .command('recover')
  .description('rebuild a cluster that has lost its quorum from the directories of stopped survivors')
  .requiredOption('--data <directory>', 'directory of a surviving node; repeatable', append)
  .requiredOption('--to <directory>', 'empty directory for the first node of the new cluster')
  .option('--key-file <file>', 'master key of encrypted survivors; repeatable', append)
  .option('--cold <location>', 'cold store of the survivors')
  .option('--yes', 'recover without asking')
  .action(async (options) => {
    const { runRecover } = await import('./admin/recover-command.ts')
    await runRecover(options)
  })

program
  .command('upgrade')
  .description("finalize a rolling upgrade: enable the new release's formats, after which no node can go back")
  .addArgument(new Argument('<action>').choices(['finalize']))
  .option('--url <url>', 'connection string of a superuser', defaultUrl)
  .action(async (_action, options) => {
    const { runFinalize } = await import('./admin/upgrade-command.ts')
    await runFinalize(options.url)
  })

program
  .command('storage')
  .description('inspect the data directory of a stopped node and verify its checksums')
  .requiredOption('--data <directory>', 'data directory')
  .option('--key-file <file>', 'master key for encryption at rest: 32 random bytes')
  .option('--key-command <command>', 'shell command that prints the master key')
  .option('--cold <location>', 'directory or s3:// location of old SSTables')
  .option('--json', 'print JSON')
  .action(async (options) => {
    const { runStorage } = await import('./admin/storage-command.ts')
    const write = (text: string) => void process.stdout.write(text)
    process.exitCode = await runStorage(options.data, options.json === true, write, options)
  })

program
  .command('cert')
  .description('create a CA, node or client certificate')
  .argument('<kind>', 'authority, node or client')
  .argument('[name]', 'node name, or user name of the client')
  .option('--dir <directory>', 'directory of the CA and the new files', 'certs')
  .option('--days <number>', 'validity in days (default: 3650 for an authority, and else 365)', Number)
  .option('--id <number>', 'node id', Number)
  .option('--host <name>', 'host name or IP address of the node; repeatable', append)
  .action(async (kind, name, options, command) => {
    if (!['authority', 'node', 'client'].includes(kind))
      command.error(`error: unknown certificate kind '${kind}': use authority, node or client`)
    if (name === undefined && options.id === undefined && kind !== 'authority') {
      command.error(`error: a ${kind} certificate needs a name`)
    }
    const { runCert } = await import('./admin/cert-command.ts')
    for (const path of await runCert(kind, name, options)) process.stdout.write(`${path}\n`)
  })

async function main(): Promise<void> {
  try {
    await program.parseAsync()
  } catch (error) {
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : 2
    else {
      process.stderr.write(explain(error))
      process.exit(1)
    }
  }
}

await main()
