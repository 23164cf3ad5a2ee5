/** `lattice migrate new|up|down|status`. */
import { type Command, InvalidArgumentError } from 'commander'
import { defaultUrl } from '../backup/backup-commands.ts'
import { print } from '../terminal.ts'
import type { Migrator } from './migrator.ts'

interface Options {
  readonly dir: string
  readonly url: string
  readonly to?: number
}

export function addMigrateCommands(program: Command): void {
  const migrate = program.command('migrate').description('change the schema with versioned SQL files')
  const command = (name: string, description: string): Command =>
    migrate.command(name).description(description).option('--dir <directory>', 'directory of the files', 'migrations')
  const connected = (name: string, description: string): Command =>
    command(name, description).option('--url <url>', 'connection string or data directory', defaultUrl)
  command('new', 'create the up and down files of a migration')
    .argument('<name>')
    .action(async (name: string, { dir }: Options) => {
      for (const path of await (await import('./migration-files.ts')).createMigration(dir, name)) print(path)
    })
  connected('up', 'apply the pending migrations')
    .option('--to <version>', 'stop after this version', parseVersion)
    .action((options: Options) => run(options, async (migrator) => print(`${await migrator.up(options.to)} applied`)))
  connected('down', 'revert the applied migration with the highest version')
    .option('--to <version>', 'revert all above this version; 0 reverts all', parseVersion)
    .action((options: Options) =>
      run(options, async (migrator) => print(`${await migrator.down(options.to)} reverted`)),
    )
  connected('status', 'list the migrations; fail if an applied one is edited or missing').action((options: Options) =>
    run(options, printStatus),
  )
}

function parseVersion(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new InvalidArgumentError("Use the number at the start of the migration's file name.")
}

async function run({ dir, url }: Options, body: (migrator: Migrator) => Promise<void>): Promise<void> {
  const migrations = await (await import('./migration-files.ts')).readMigrations(dir)
  const { Migrator } = await import('./migrator.ts')
  const db = await (await import('../open-target.ts')).openTarget(url, 'lattice migrate')
  try {
    await body(new Migrator(db, migrations, print))
  } finally {
    await db.close()
  }
}

async function printStatus(migrator: Migrator): Promise<void> {
  const all = await migrator.status()
  if (all.length === 0) print('no migrations')
  for (const { name, state, appliedAt } of all) {
    print(`${state.padEnd(7)}  ${(appliedAt?.toISOString() ?? '').padEnd(24)}  ${name}`)
    if (state === 'edited' || state === 'missing') process.exitCode = 1
  }
}
