// Catalogue of all texts: English on the left, French on the right. A bar separates the singular from the plural.

import deliveries from './catalogue/deliveries.js';
import frame from './catalogue/frame.js';
import plans from './catalogue/plans.js';
import requests from './catalogue/requests.js';
import runs from './catalogue/runs.js';
import tenants from './catalogue/tenants.js';

export const FRENCH = { ...deliveries, ...frame, ...plans, ...requests, ...runs, ...tenants };
