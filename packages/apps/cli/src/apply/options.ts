/** The options of `apply`, `diff` and `export`. Declaring them loads none of their code. */
import type { View } from '@naru/cli-kit'
import { clientCommand, duration, Option, type OptionsOf } from '@naru/cli-kit/program'
import { registryOption } from '../schemas/registry-options.ts'
import { describeUrl, endpoints } from '../services/endpoints.ts'
import { sections } from './sections.ts'

export function connectOption() {
  return new Option('--connect <url>', describeUrl('URL of a Connect worker', endpoints.connect))
}

export function onlyOption() {
  return new Option('--only <section...>', 'leave out the other sections').choices(sections)
}

/** A command that compares resource files with a cluster. */
export function planCommand<Row>(name: string, view: View<Row>) {
  return clientCommand(name, view)
    .requiredOption('-f, --file <file...>', 'resource files, or - for standard input')
    .option('--secrets <directory>', 'has a file for each secret (default: the environment)')
    .option('--prune', 'delete the resources that a section of the files omits')
    .addOption(onlyOption())
    .option('--wait <time>', 'how long to wait for the cluster and services', duration('--wait'))
    .addOption(registryOption())
    .addOption(connectOption())
}

export type PlanCommandOptions = OptionsOf<typeof planCommand>
