/** Declares `lattice import`. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { defaultUrl } from '../backup/backup-commands.ts'

function parseCount(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Use a whole number.')
}

export function addImportCommand(program: Command): void {
  program
    .command('import')
    .description('import a data file, or copy and follow a live PostgreSQL database')
    .argument('<source>', 'CSV, JSON, JSON Lines, mongoexport or GeoJSON file, or postgres:// URL')
    .option('--url <url>', 'connection string or data directory of the target', defaultUrl)
    .option('--dry-run', 'show what would be imported, and change nothing')
    .optionsGroup('Files:')
    .option('--table <name>', "new or existing table (default: the file's name)")
    .addOption(new Option('--collection <name>', 'collection of documents or GeoJSON features').conflicts('table'))
    .addOption(new Option('--bson', "keep MongoDB's types, for a collection with the option bson").conflicts('table'))
    .addOption(new Option('--format <name>', 'default: detected').choices(['csv', 'json']))
    .option('--encoding <name>', 'such as windows-1252 (default utf-8)')
    .option('--delimiter <character>', 'CSV separator, or the word tab (default: detected)')
    .option('--header', 'the first row names the columns')
    .option('--no-header', 'the first row is data')
    .option('--skip <lines>', 'lines above the first row (default: detected)', parseCount)
    .addOption(new Option('--decimal <mark>', 'decimal mark (default: detected)').choices(['point', 'comma']))
    .addOption(new Option('--dates <order>', 'order of day and month (default: detected)').choices(['dmy', 'mdy']))
    .option('--null <text>', 'text that stands for NULL in every CSV column')
    .optionsGroup('Databases:')
    .option('--data-only', 'fill existing tables instead of copying the schema')
    .option('--skip-unsupported', 'leave out the objects that LatticeDB does not support')
    .option('--verify', 'compare every row with the source')
    .option('--cut-over', 'finish after writes to the source have stopped: set the sequences and end the import')
    .addOption(
      new Option('--abandon', "end the import and remove the source's slot").conflicts(['verify', 'cutOver', 'dryRun']),
    )
    .action(async (source: string, options, command: Command) => {
      const isDatabase = /^postgres(ql)?:\/\//.test(source)
      const foreign = command.options.find(
        (option) =>
          option.helpGroupHeading === (isDatabase ? 'Files:' : 'Databases:') && option.attributeName() in options,
      )
      if (foreign !== undefined)
        command.error(`error: ${foreign.long} does not apply to a ${isDatabase ? 'database' : 'file'}`)
      const print = (line: string): void => void process.stdout.write(`${line}\n`)
      if (isDatabase)
        process.exitCode = await (await import('./database-command.ts')).runDatabaseImport(source, options, print)
      else await (await import('./file-command.ts')).runFileImport(source, options, print)
    })
}
