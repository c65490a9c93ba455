// Entry point. `shell/page.js` holds the state and runs its query. The toolbar and the keys change that state.

import { onWarning } from './api/api.js';
import { warn } from './frame/frame.js';
import { connectKeys } from './shell/keys.js';
import { Page } from './shell/page.js';
import { connectTools } from './shell/toolbar.js';

onWarning(warn);
const page = new Page();
connectTools(page);
connectKeys(page);
page.run();
if (!page.state.query) page.editor.area.focus({ preventScroll: true });
