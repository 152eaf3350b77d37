/** Terminal styling. Node enables color based on NO_COLOR, FORCE_COLOR and TTY detection. */
import { styleText } from 'node:util'

export function styled(style: 'bold' | 'dim' | 'green' | 'yellow', text: string): string {
  return styleText(style, text, { stream: process.stdout })
}

/** Formats a success line such as `✓ created orders`. */
export function successLine(text: string): string {
  return `${styled('green', '✓')} ${text}\n`
}

/** Prints a warning to stderr. */
export function warn(text: string): void {
  process.stderr.write(`${styleText('yellow', '!', { stream: process.stderr })} ${text}\n`)
}

/** Prints a hint to stderr, but only on a terminal, to keep logs clean. */
export function printHint(text: string): void {
  if (process.stderr.isTTY !== true) return
  process.stderr.write(`${styleText('dim', text, { stream: process.stderr })}\n`)
}

/** Applies `--color` through the environment, so that child processes inherit it. */
export function setColor(when: string): void {
  if (when === 'auto') return
  delete process.env['NO_COLOR']
  delete process.env['FORCE_COLOR']
  process.env[when === 'always' ? 'FORCE_COLOR' : 'NO_COLOR'] = '1'
}
