// Draws the traffic since the page opened, as one area for each broker, stacked.
'use strict';
(() => {
  const pauseMs = 2000, keptMs = 300000, shortestMs = 30000;
  const left = 66, top = 8, bottom = 20;
  let samples = []; // {at, total, brokers}, oldest first

  function rateText(rate) {
    const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
    for (; rate >= 1024 && units.length > 1; units.shift()) rate /= 1024;
    return `${Number(rate.toFixed(rate < 10 ? 1 : 0))} ${units[0]}/s`;
  }

  function shape(tag, attributes, text = '') {
    const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
    element.textContent = text;
    return element;
  }

  // runs splits the samples where some are missing, so that the graph shows a gap.
  function runs() {
    const all = [];
    samples.forEach((sample, i) => {
      if (i === 0 || sample.at - samples[i - 1].at > 5 * pauseMs) all.push([]);
      all.at(-1).push(sample);
    });
    return all;
  }

  function draw(graph) {
    const svg = graph.querySelector('svg'), key = graph.dataset.rate, last = samples.at(-1);
    const {width, height} = svg.getBoundingClientRect();
    const peak = 2 ** Math.ceil(Math.log2(Math.max(1024, ...samples.map(s => s.total[key]))));
    const span = Math.max(shortestMs, last.at - samples[0].at);
    const x = at => width - (width - left) * (last.at - at) / span;
    const y = rate => top + (height - top - bottom) * (1 - rate / peak);
    const shapes = [0, peak / 2, peak].flatMap(rate => [
      shape('line', {x1: left, x2: width, y1: y(rate), y2: y(rate)}),
      shape('text', {x: left - 8, y: y(rate) + 4, 'text-anchor': 'end'}, rateText(rate)),
    ]);
    shapes.push(
      shape('text', {x: left, y: height - 3}, span < 120000 ? `${Math.round(span / 1000)} s earlier` : `${Math.round(span / 60000)} min earlier`),
      shape('text', {x: width, y: height - 3, 'text-anchor': 'end'}, new Date(last.at).toISOString().slice(11, 19) + ' UTC'));

    const brokers = [...new Set(samples.flatMap(s => Object.keys(s.brokers)))].sort((a, b) => a - b);
    const colour = i => `s${i % 6 + 1}`;
    const stacked = (sample, count) => brokers.slice(0, count).reduce((sum, id) => sum + (sample.brokers[id]?.[key] ?? 0), 0);
    for (const run of runs()) {
      const steps = [{...run[0], at: Math.max(run[0].at - pauseMs, last.at - span)}, ...run]; // gives a lone sample a width
      const edge = count => steps.map(s => `${x(s.at)},${y(stacked(s, count))}`);
      brokers.forEach((_, i) => shapes.push(shape('polygon', {class: colour(i), points: [...edge(i + 1), ...edge(i).reverse()].join(' ')})));
      shapes.push(shape('polyline', {points: edge(brokers.length).join(' ')}));
    }
    svg.replaceChildren(...shapes);

    graph.querySelector('output').textContent = rateText(last.total[key]);
    graph.querySelector('.legend').replaceChildren(...brokers.map((id, i) => {
      const item = document.createElement('li'), swatch = document.createElement('span');
      swatch.className = `swatch ${colour(i)}`;
      item.append(swatch, `Broker ${id}: ${last.brokers[id] ? rateText(last.brokers[id][key]) : 'unknown'}`);
      return item;
    }));
  }

  const drawAll = () => samples.length > 0 && document.querySelectorAll('.graph').forEach(draw);

  // sample adds a point, and returns what the point lacks.
  async function sample() {
    const response = await fetch('/console/traffic', {redirect: 'error', signal: AbortSignal.timeout(15000)});
    if (!response.ok) throw new Error(response.headers.get('Content-Type')?.startsWith('text/plain') ? await response.text() : response.statusText);
    const {total, brokers, unanswered} = await response.json(), at = Date.now();
    samples = [...samples.filter(s => at - s.at <= keptMs), {at, total, brokers: brokers ?? {}}];
    drawAll();
    return unanswered ? `The graphs lack the traffic of ${new Intl.ListFormat('en').format(unanswered.map(u => `broker ${u.broker}`))}.` : '';
  }

  async function follow() {
    if (!document.hidden) {
      const gap = document.getElementById('traffic-gap');
      if (!gap) return; // an error has replaced the page
      gap.textContent = await sample().catch(error => `The graphs get no new data: ${error.message}`);
      gap.hidden = gap.textContent === '';
      if (Date.now() - samples.at(-1)?.at > 3 * pauseMs) { // the last rate is no longer the present one
        document.querySelectorAll('.graph :is(output, .legend)').forEach(e => e.replaceChildren());
      }
    }
    setTimeout(follow, pauseMs);
  }

  addEventListener('resize', drawAll);
  follow();
})();
