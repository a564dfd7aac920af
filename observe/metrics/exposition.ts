import { AggregatorRegistry, type MetricObjectWithValues, type MetricValue, type Registry } from 'prom-client';
import { invariant } from '../../base/invariant.ts';
import { METRICS, type MetricName, metricOf } from './catalogue.ts';
import type { Sample } from './measures.ts';

type Exported = MetricObjectWithValues<MetricValue<string>>;

/** Merges the samples of a node's processes for Prometheus. Samples with the same name and labels are added up. */
export function registryOf(samples: readonly Sample[]): Registry {
  const byName = new Map<MetricName, Exported>();
  for (const sample of samples) {
    if (!(sample.name in METRICS)) continue; // It comes from a process that runs another release.
    let metric = byName.get(sample.name);
    if (metric === undefined) {
      const { type, help, aggregate = 'sum' } = metricOf(sample.name);
      metric = { name: sample.name, help, type, aggregator: aggregate, values: [] } as unknown as Exported;
      byName.set(sample.name, metric);
    }
    metric.values.push(...valuesOf(sample));
  }
  return AggregatorRegistry.aggregate([[...byName.values()]]);
}

function valuesOf(sample: Sample): readonly MetricValue<string>[] {
  const labels = sample.labels ?? {};
  const { name } = sample;
  if ('value' in sample) return [{ value: sample.value, labels }];
  const { bounds, counts, sum } = sample.histogram;
  invariant(counts.length === bounds.length + 1, `${name} has ${bounds.length} bounds and ${counts.length} counts`);
  const values: (MetricValue<string> & { metricName: string })[] = [];
  let total = 0;
  for (const [i, count] of counts.entries()) {
    total += count;
    const le = i < bounds.length ? String(bounds[i]) : '+Inf';
    values.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: total });
  }
  values.push({ metricName: `${name}_sum`, labels, value: sum });
  values.push({ metricName: `${name}_count`, labels, value: total });
  return values;
}
