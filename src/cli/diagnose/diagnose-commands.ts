/** Declares `lattice diagnose` and `lattice profile`. */
import { Argument, type Command, InvalidArgumentError, Option } from 'commander'
import { defaultUrl } from '../backup/backup-commands.ts'
import { reports } from './diagnostic-reports.ts'

function positiveInteger(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new InvalidArgumentError('Use a positive whole number.')
  return Number(text)
}

export function addDiagnoseCommands(program: Command): void {
  program
    .command('diagnose')
    .description('show alerts, slow queries, index advice, the capacity forecast and more, from all nodes')
    .addArgument(new Argument('[report]', 'default: an overview').choices(Object.keys(reports)))
    .option('--url <url>', 'connection string', defaultUrl)
    .option('--limit <count>', 'maximum number of rows', positiveInteger)
    .option('--search <text>', 'only rows that contain the text')
    .addOption(new Option('--format <name>', 'output format').choices(['table', 'expanded', 'csv', 'json']))
    .action(async (report, options, command) => {
      if (report === undefined && (options.format === 'csv' || options.format === 'json'))
        command.error(`error: --format ${options.format} needs one report`)
      process.exitCode = await (await import('./diagnose-command.ts')).runDiagnose(report, options)
    })
  program
    .command('profile')
    .description("record a CPU profile of a node, for Chrome's DevTools or speedscope")
    .argument('<node>', 'node id; 1 for a standalone node', positiveInteger)
    .option('--url <url>', 'connection string of a superuser', defaultUrl)
    .option('--seconds <number>', 'duration, at most 60', Number, 10)
    .option('--output <file>', 'default node-N.cpuprofile')
    .action(async (node, options) => (await import('./diagnose-command.ts')).runProfile(node, options))
}
