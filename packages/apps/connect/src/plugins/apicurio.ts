/** Apicurio's Avro converter, in the configurations in which it has Confluent's wire format. */
import {
  type ConfigKeys,
  type ConfigOf,
  ConnectError,
  type ConverterPlugin,
  OptionError,
  type RawConfig,
} from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { flag, text } from '../config/connector-keys.ts'

const fourByteHandlers = ['Legacy4ByteIdHandler', 'Default4ByteIdHandler'].map(
  (name) => `io.apicurio.registry.serde.${name}`,
)

const keys = {
  'apicurio.registry.url': {
    type: 'string',
    documentation:
      'The registry. `/apis/registry/v2` or `v3` is replaced by its Confluent API, `/apis/ccompat/v7`.',
  },
  'apicurio.registry.headers.enabled': {
    ...text('', 'Must be `false` with `v2`, whose default puts the id in a header.'),
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
  },
  'apicurio.registry.as-confluent': flag(false, 'Must be `true` with `v2`, for ids of four bytes.'),
  'apicurio.registry.id-handler': {
    ...text('', 'The same, as a class.'),
    oneOf: ['', ...fourByteHandlers],
  },
  'apicurio.registry.use-id': text('', 'Must be `contentId` with `v2`, as in the Confluent API.'),
  'apicurio.use-id': text('', "The same for writing, as Debezium's documentation spells it."),
  'apicurio.registry.auto-register': flag(false, 'Whether to register the schemas of records.'),
  'apicurio.registry.find-latest': flag(false, 'Otherwise, whether to write with the latest one.'),
  'apicurio.registry.auth.username': {
    ...text('', 'The user of basic authentication.'),
    aliases: ['apicurio.auth.username'],
  },
  'apicurio.registry.auth.password': {
    type: 'password',
    default: '',
    aliases: ['apicurio.auth.password'],
    documentation: 'Its password.',
  },
} as const satisfies ConfigKeys

type Config = ConfigOf<typeof keys>

const apiPath = /\/apis\/registry\/v([23])\/?$/

/** @param avro Confluent's converter. */
export function apicurioConverter(avro: ConverterPlugin): ConverterPlugin {
  return {
    name: 'ApicurioAvroConverter',
    aliases: ['io.apicurio.registry.utils.converter.AvroConverter'],
    keys,
    create(untyped, context) {
      const config = untyped as Config
      const isVersion2 = apiPath.exec(config['apicurio.registry.url'])?.[1] === '2'
      checkFormat(config, isVersion2)
      const converter = avro.create(parseConfig(avro.keys, translate(config)).config, context)
      if (!isVersion2 || config['apicurio.registry.use-id'] !== '') return converter
      return {
        serialize: (topic, data) => converter.serialize(topic, data),
        // Apicurio ignores that spelling and writes global ids, which may name another schema here.
        deserialize() {
          throw new ConnectError('Reading requires apicurio.registry.use-id=contentId', {
            hint: 'Set it on the producers of the topic too.',
          })
        },
      }
    },
  }
}

/** Version 3 has Confluent's format by default, and version 2 only with three settings. */
function checkFormat(config: Config, isVersion2: boolean): void {
  const expect = (isValid: boolean, key: keyof Config, value: string) => {
    if (isValid) return
    throw new OptionError(key, `must be ${value}, because only Confluent's format is supported`)
  }
  const url = config['apicurio.registry.url']
  const headers = config['apicurio.registry.headers.enabled'] || String(isVersion2)
  const id = config['apicurio.registry.use-id'] || config['apicurio.use-id']
  const hasShortIds =
    config['apicurio.registry.as-confluent'] || config['apicurio.registry.id-handler'] !== ''
  expect(!/\/api\/?$/.test(url), 'apicurio.registry.url', 'that of Apicurio 2 or later')
  expect(headers === 'false', 'apicurio.registry.headers.enabled', 'false')
  expect(hasShortIds || !isVersion2, 'apicurio.registry.as-confluent', 'true')
  expect(id === 'contentId' || (id === '' && !isVersion2), 'apicurio.registry.use-id', 'contentId')
}

function translate(config: Config): RawConfig {
  const registers = config['apicurio.registry.auto-register']
  const user = config['apicurio.registry.auth.username']
  return {
    'schema.registry.url': config['apicurio.registry.url'].replace(apiPath, '/apis/ccompat/v7'),
    'auto.register.schemas': String(registers),
    'use.latest.version': String(!registers && config['apicurio.registry.find-latest']),
    'basic.auth.user.info': user && `${user}:${config['apicurio.registry.auth.password']}`,
  }
}
