const paths = {
  overview: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  timeline: 'M2 12h4l3-8 5 16 3-8h5',
  topics: 'M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 17l9 5 9-5',
  groups:
    'M9 4a3.5 3.5 0 1 0 0 7 3.5 3.5 0 0 0 0-7M2.5 20a6.5 6 0 0 1 13 0M16 4.5a3.5 3.5 0 0 1 0 6.5M18.5 15a6 6 0 0 1 3 5',
  queues: 'M3 7v10M7.5 7v10M12 7v10M16 12h6M19 9l3 3-3 3',
  brokers: 'M3 4h18v7H3zM3 14h18v7H3zM7 7.5h.01M7 17.5h.01',
  schemas: 'M8 3Q5 3 5 6v3q0 3-3 3 3 0 3 3v3q0 3 3 3M16 3q3 0 3 3v3q0 3 3 3-3 0-3 3v3q0 3-3 3',
  connectors: 'M9 2v5M15 2v5M6 7h12v5a6 6 0 0 1-12 0zM12 18v4',
  mirrors: 'M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4',
  sql: 'M3 4h18v16H3zM7 9l3 3-3 3M13 15h4',
  flow: 'M2 9h6v6H2zM16 3h6v6h-6zM16 15h6v6h-6zM8 12h4M16 6h-4v12h4',
  focus: 'M12 6a6 6 0 1 0 0 12 6 6 0 0 0 0-12M12 2v6M12 16v6M2 12h6M16 12h6',
  fit: 'M4 9V4h5M15 4h5v5M20 15v5h-5M9 20H4v-5',
  minus: 'M5 12h14',
  security: 'M12 2l8 3v7q0 7-8 10-8-3-8-10V5zM9 12l2 2 4-4',
  search: 'M11 4a7 7 0 1 0 0 14 7 7 0 0 0 0-14M16 16l5 5',
  light:
    'M12 8a4 4 0 1 0 0 8 4 4 0 0 0 0-8M12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.5 1.5M17.5 17.5L19 19M5 19l1.5-1.5M17.5 6.5L19 5',
  dark: 'M20 14A8.5 8.5 0 1 1 10 3.5 7 7 0 0 0 20 14',
  logout: 'M10 4H4v16h6M9 12h12M17 8l4 4-4 4',
  plus: 'M12 5v14M5 12h14',
  close: 'M6 6l12 12M18 6L6 18',
  check: 'M5 12.5l5 5 9-11',
  info: 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18M12 11v5M12 7.5h.01',
  warning: 'M12 3l10 18H2zM12 10v4M12 17.5h.01',
  play: 'M7 4l13 8-13 8z',
  pause: 'M8 5v14M16 5v14',
  stop: 'M6 6h12v12H6z',
  bolt: 'M13 2L4 14h7l-1 8 9-12h-7z',
  restart: 'M4 12a8 8 0 1 0 3-6.2L4 9M4 4v5h5',
  download: 'M12 4v11M7 11l5 5 5-5M5 20h14',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
}

export type IconName = keyof typeof paths

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  )
}
