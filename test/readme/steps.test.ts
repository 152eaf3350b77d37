import { expect, it } from 'vitest'
import { stepsOf } from './steps.ts'

const block = (language: string, ...lines: string[]) =>
  ['', `\`\`\`${language}`, ...lines, '```', ''].join('\n')

it('reads commands, transcripts, files, keys and clicks in the order of the page', () => {
  const page = [
    block('sh', '# Comment', 'one \\', '  --flag', 'two'),
    'Save this\nas `a.ts`, with `await`:',
    block('ts', 'const text = `npm test`'),
    'Press `k` to kill a broker. Press `r` in the first terminal.',
    'Open **Topics**, which is **empty**, and press\n**Create**.',
    block('console', '$ three', '', '$ four', 'a', '', 'b'),
  ]
  expect(stepsOf(page.join('\n'))).toEqual([
    { kind: 'run', command: 'one \\\n  --flag' },
    { kind: 'run', command: 'two' },
    { kind: 'save', file: 'a.ts', content: 'const text = `npm test`\n' },
    { kind: 'press', key: 'r' },
    { kind: 'open', link: 'Topics' },
    { kind: 'click', button: 'Create' },
    { kind: 'run', command: 'three', output: '' },
    { kind: 'run', command: 'four', output: 'a\n\nb' },
  ])
})

it.each([
  ['a command in running text', 'Try `npx --no-install naru demo queue`.'],
  ['a program without a file name', block('ts', 'connect()')],
  ['a block without a language', block('', '$ npm test')],
  ['a transcript without a prompt', block('console', 'npm test')],
])('rejects %s, which would not be tested', (_, page) => {
  expect(() => stepsOf(page)).toThrow('must be')
})
