/** The mark that the schemas give to a setting which takes effect without a restart, because it is read at each use. */
import * as z from 'zod';

export const RELOADABLE = z.registry<undefined>();
