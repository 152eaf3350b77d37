import 'uplot/dist/uPlot.min.css'
import './styles/tokens.css'
import './styles/layout.css'
import './styles/controls.css'
import './styles/data.css'
import './styles/flow.css'
import './styles/settings.css'
import './styles/timeline.css'
import './styles/trends.css'
import { render } from 'preact'
import { resumeAfterRedirect } from './lib/login.ts'
import { App } from './shell/app.tsx'

resumeAfterRedirect()
render(<App />, document.body)
