/**
 * Metrics behind our own small interface: values are read when somebody asks, so that nothing is counted twice and the
 * hot paths know nothing of it. prom-client writes the exposition format; it is loaded for the
 * first who asks, and watches memory, CPU, event loop and garbage collection of this process from then on.
 *
 * Not here: which metrics there are (node-metrics.ts).
 */
import type { Registry } from 'prom-client'
import type { Histogram } from '../../monitoring/histogram.ts'

/** Every power of two from 64 µs to 67 s. */
const bucketMicros = Array.from({ length: 21 }, (_, i) => 2 ** (6 + i))

export interface Metrics {
  /** A value that only grows; `read` gives it whole. */
  counter(name: string, help: string, read: () => number): void
  gauge(name: string, help: string, read: () => number): void
  /** One value a label: `read` gives them all. */
  gauges(name: string, help: string, label: string, read: () => Iterable<readonly [label: string, value: number]>): void
  histogram(name: string, help: string, source: Histogram): void
  /** The text for Prometheus and its content type. */
  exposition(): Promise<{ text: string; contentType: string }>
}

type Client = typeof import('prom-client')

export class PrometheusMetrics implements Metrics {
  /** Told since the last exposition. */
  readonly #families: ((client: Client, registry: Registry) => void)[] = []
  #loading: Promise<Client> | undefined
  #registry: Registry | undefined

  counter(name: string, help: string, read: () => number): void {
    this.#families.push(({ Counter }, registry) => {
      new Counter({
        name,
        help,
        registers: [registry],
        collect() {
          this.reset()
          this.inc(read())
        },
      })
    })
  }

  gauge(name: string, help: string, read: () => number): void {
    this.#families.push(({ Gauge }, registry) => {
      new Gauge({
        name,
        help,
        registers: [registry],
        collect() {
          this.set(read())
        },
      })
    })
  }

  gauges(name: string, help: string, label: string, read: () => Iterable<readonly [string, number]>): void {
    this.#families.push(({ Gauge }, registry) => {
      new Gauge({
        name,
        help,
        labelNames: [label],
        registers: [registry],
        collect() {
          this.reset()
          for (const [key, value] of read()) this.set({ [label]: key }, value)
        },
      })
    })
  }

  histogram(name: string, help: string, source: Histogram): void {
    const bucket = (le: number | string, value: number) => ({ metricName: `${name}_bucket`, labels: { le }, value })
    const values = () => [
      ...bucketMicros.map((micros) => bucket(micros / 1e6, source.countBelow(micros))),
      bucket('+Inf', source.count),
      { metricName: `${name}_sum`, labels: {}, value: source.sumMicros / 1e6 },
      { metricName: `${name}_count`, labels: {}, value: source.count },
    ]
    this.#families.push(({ Histogram }, registry) => {
      // prom-client's histogram takes only single observations, so its reader is replaced.
      const metric = new Histogram({ name, help, registers: [registry] })
      Object.assign(metric, { getForPromString: () => ({ name, help, type: 'histogram', values: values() }) })
    })
  }

  async exposition(): Promise<{ text: string; contentType: string }> {
    this.#loading ??= import('prom-client')
    const client = await this.#loading
    if (this.#registry === undefined) {
      this.#registry = new client.Registry()
      client.collectDefaultMetrics({ register: this.#registry })
    }
    for (const register of this.#families.splice(0)) register(client, this.#registry)
    return { text: await this.#registry.metrics(), contentType: this.#registry.contentType }
  }
}
