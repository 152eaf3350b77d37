/** The transformations that decide where a record goes. */
import { DataError } from '@naru/connect-api'
import { compileTimePattern } from '@naru/data/internal'
import { parseOption, transformation } from './plugin.ts'
import { compileRegex, compileRewrite } from './regex.ts'

export const filter = transformation('Filter', {}, () => () => null)

export const regexRouter = transformation(
  'RegexRouter',
  {
    regex: { type: 'string', documentation: 'A regular expression for the whole topic name.' },
    replacement: {
      type: 'string',
      documentation:
        'The new name, in which `$1` is the first group. Named groups work as in Java.',
    },
  },
  ({ regex, replacement }) => {
    const rewrite = compileRewrite(compileRegex('regex', regex), 'replacement', replacement)
    return (record) => ({ ...record, topic: rewrite(record.topic) })
  },
)

export const timestampRouter = transformation(
  'TimestampRouter',
  {
    'topic.format': {
      type: 'string',
      default: `\${topic}-\${timestamp}`,
      documentation: 'The new name, with placeholders for the old one and the timestamp.',
    },
    'timestamp.format': {
      type: 'string',
      default: 'yyyyMMdd',
      documentation: 'A Java time pattern, applied in UTC.',
    },
  },
  (config) => {
    const pattern = parseOption('timestamp.format', () =>
      compileTimePattern(config['timestamp.format']),
    )
    return (record) => {
      const { topic, timestamp } = record
      if (timestamp === undefined) throw new DataError('The record has no timestamp')
      const routed = config['topic.format'].replace(/\$\{(topic|timestamp)\}/g, (_, name) =>
        name === 'topic' ? topic : pattern.format(timestamp),
      )
      return { ...record, topic: routed }
    }
  },
)
