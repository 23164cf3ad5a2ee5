/** Downloads embedded Debezium with Maven, once. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { scaled } from '../scale.ts'

export const debeziumVersions = scaled(['3.7.1'], ['3.4.3', '3.7.1'])

export function debeziumClassPath(version: string): string {
  const directory = join(import.meta.dirname, '../../.tmp/debezium', version)
  if (!existsSync(join(directory, 'complete'))) {
    const dependencies = [
      ['io.debezium', 'debezium-embedded', `${version}.Final`],
      ['io.debezium', 'debezium-connector-postgres', `${version}.Final`],
      ['org.slf4j', 'slf4j-simple', '1.7.36'],
    ].map((names) => `<dependency>${coordinates(names)}</dependency>`)
    const pom = `<modelVersion>4.0.0</modelVersion>${coordinates(['local', 'peer', '1'])}<dependencies>${dependencies.join('')}</dependencies>`
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, 'pom.xml'), `<project>${pom}</project>`)
    execFileSync(
      'mvn',
      ['-q', '-B', 'dependency:copy-dependencies', '-DincludeScope=runtime', '-DoutputDirectory=lib'],
      { cwd: directory },
    )
    writeFileSync(join(directory, 'complete'), '')
  }
  return join(directory, 'lib/*')
}

function coordinates([group, artifact, version]: string[]): string {
  return `<groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>`
}
