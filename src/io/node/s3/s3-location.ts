/** Parses `s3://bucket/prefix?parameter=…`. The AWS environment variables, and then the profile, supply what the URL omits. */
import { join } from 'node:path'
import { DbError } from '../../../base/index.ts'
import { redactLocation } from '../../object-store.ts'
import { readIniSection } from './ini-file.ts'
import type { S3Credentials } from './s3-credentials.ts'

export interface S3Location {
  readonly bucketUrl: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  readonly region: string
  /** Undefined if neither the URL nor the environment has any. */
  readonly credentials: S3Credentials | undefined
}

const variables = {
  endpoint: ['AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL'],
  region: ['AWS_REGION', 'AWS_DEFAULT_REGION'],
  access_key_id: ['AWS_ACCESS_KEY_ID'],
  secret_access_key: ['AWS_SECRET_ACCESS_KEY'],
  session_token: ['AWS_SESSION_TOKEN'],
}

/** As in the AWS CLI, the credentials file takes precedence. */
function profileSetting(name: string, environment: NodeJS.ProcessEnv): string | undefined {
  const profile = environment.AWS_PROFILE || 'default'
  const home = environment.HOME ?? environment.USERPROFILE
  const config = environment.AWS_CONFIG_FILE || (home && join(home, '.aws', 'config'))
  const credentials = environment.AWS_SHARED_CREDENTIALS_FILE || (home && join(home, '.aws', 'credentials'))
  const read = (file: string | undefined, section: string): string | undefined =>
    file
      ? readIniSection(file, section)
          ?.get(name)
          ?.replace(/\s[#;].*/, '')
          .trim()
      : undefined
  return (
    read(credentials, profile) ??
    read(config, `profile ${profile}`) ??
    (profile === 'default' ? read(config, profile) : undefined)
  )
}

export function parseS3Location(location: string, environment: NodeJS.ProcessEnv): S3Location {
  const invalid = (cause: string, hint: string) =>
    new DbError('invalid_parameter_value', `invalid location "${redactLocation(location)}": ${cause}`, { hint })
  const parts = /^s3:\/\/([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])((?:\/[\w.=-]*)*)(?:\?(.*))?$/s.exec(location)
  const path = parts?.[2].split('/').filter((segment) => segment !== '') ?? []
  if (parts === null || path.some((segment) => /^\.+$/.test(segment)))
    throw invalid('malformed bucket or prefix', 'Write s3://bucket/prefix with letters, digits and . _ - = only.')
  // Secrets are base64, so a plus sign stands for itself.
  const parameters = new URLSearchParams(parts[3]?.replaceAll('+', '%2B'))
  if ([...parameters.keys()].some((name) => !Object.hasOwn(variables, name)))
    throw invalid('unknown parameter', `The parameters are ${Object.keys(variables).join(', ')}.`)
  const setting = (name: keyof typeof variables): string | undefined =>
    parameters.get(name) || variables[name].map((variable) => environment[variable]).find(Boolean)
  const credential = (name: keyof typeof variables) =>
    parameters.has('access_key_id') ? (parameters.get(name) ?? undefined) : setting(name)
  const [accessKeyId, secretAccessKey] = [credential('access_key_id'), credential('secret_access_key')]
  const isComplete = accessKeyId && secretAccessKey
  if (!isComplete && (parameters.has('access_key_id') || parameters.has('secret_access_key')))
    throw invalid('incomplete credentials', 'Give both access_key_id and secret_access_key, or neither.')
  const bucket = parts[1]
  const region = setting('region') ?? profileSetting('region', environment) ?? 'us-east-1'
  if (!/^[\w-]+$/.test(region)) throw invalid('malformed region', 'Write a region such as eu-west-1.')
  const endpoint = (setting('endpoint') ?? profileSetting('endpoint_url', environment))?.replace(/\/+$/, '')
  if (endpoint !== undefined && !(/^https?:\/\/[^/@?#]+$/.test(endpoint) && URL.canParse(endpoint)))
    throw invalid('malformed endpoint', 'Write https://HOST or http://HOST:PORT.')
  // The wildcard certificate of virtual-hosted URLs does not cover a bucket name with dots.
  const pathStyle = endpoint ?? (bucket.includes('.') ? `https://s3.${region}.amazonaws.com` : undefined)
  return {
    bucketUrl: pathStyle === undefined ? `https://${bucket}.s3.${region}.amazonaws.com` : `${pathStyle}/${bucket}`,
    prefix: path.map((segment) => `${segment}/`).join(''),
    region,
    credentials: isComplete ? { accessKeyId, secretAccessKey, sessionToken: credential('session_token') } : undefined,
  }
}
