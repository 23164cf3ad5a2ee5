/** The requests of two web applications, from twelve connections that never pause. */
import { tracker, type WebApplication } from '../apps/tracker.ts'
import type { Reading } from '../figures.ts'
import { pairs, type Suite } from '../suite.ts'
import { startSystem } from '../systems.ts'
import { invoicing } from '../traffic/invoicing.ts'
import { Load } from '../traffic/load.ts'
import { cpuReading } from './oltp.ts'

async function serve(load: Load, seconds: number): Promise<Reading[]> {
  const before = load.system.cpuSeconds()
  const perSecond = await load.saturate(seconds)
  const cpu = cpuReading(load.system, load.system.cpuSeconds() - before, perSecond * seconds)
  return [
    { value: perSecond, unit: '/s' },
    { ...cpu, isDetail: true },
  ]
}

const deploy = (application: WebApplication) => async (system: Load['system'], cleanup: AsyncDisposableStack) =>
  cleanup.use(await Load.deploy(system, application))

export const traffic: Suite = {
  cases: () => ['tracker', 'invoicing'],
  async run(run) {
    const turn = (load: Load): Promise<Reading[]> => serve(load, run.seconds(1.5))
    await run.compare({ ...pairs[0], prepare: deploy(tracker(run.size(200, 5))), cases: { tracker: turn } })
    await run.compare({ ...pairs[0], prepare: deploy(invoicing), cases: { invoicing: turn } })
  },
}

/** Each round has new servers, which have run only the schema and the load. */
export const firstRequests: Suite = {
  cases: () => ['tracker'],
  run: (run) =>
    run.alternate(run.sides(['standalone', 'three-nodes'], ['postgresql']), async (order) => {
      for (const side of order)
        await run.measure(side, 'tracker', async () => {
          await using system = await startSystem(side.name, [], run.plan.cacheMiB, side.build)
          await using load = await Load.deploy(system, tracker(run.size(500, 5)))
          return (await serve(load, run.seconds(5))).map((reading) => ({
            ...reading,
            versus: undefined,
            isDetail: false,
          }))
        })
    }),
}
