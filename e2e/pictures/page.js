// A dashboard's panels, by the components that Grafana's own panels are made of. `draw` gets them with Prometheus' answers.
import * as data from "@grafana/data";
import * as ui from "@grafana/ui";
import { createElement as h } from "react";
import { createRoot } from "react-dom/client";
import "uplot/dist/uPlot.min.css";

const [COLUMN, LINE, GAP] = [66, 38, 8];
const theme = data.createTheme();
data.standardTransformersRegistry.setInit(() => Object.values(data.standardTransformers).filter(({ id }, n, all) => all.findIndex((one) => one.id === id) === n).map((one) => ({ id: one.id, name: one.name, transformation: one })));

/** As Grafana's data source for Prometheus makes them. */
function frames({ format, legendFormat }, result) {
  if (format === "table") {
    const labels = [...new Set(result.flatMap(({ metric }) => Object.keys(metric)))].sort();
    const fields = labels.map((name) => ({ name, type: "string", values: result.map(({ metric }) => metric[name] ?? "") }));
    return result.length ? [data.toDataFrame({ fields: [...fields, { name: "Value", type: "number", values: result.map(({ value }) => +value[1]) }] })] : [];
  }
  return result.map(({ metric, value, values = [value] }) => data.toDataFrame({
    fields: [
      { name: "Time", type: "time", values: values.map(([time]) => time * 1000), config: { interval: 5000 } },
      { name: "Value", type: "number", values: values.map(([, one]) => +one), config: { displayNameFromDS: legendFormat.replace(/{{(\w+)}}/g, (_, label) => metric[label] ?? "") } },
    ],
  }));
}

/** Only Grafana's server has the registry that `applyFieldOverrides` needs. */
function configure(all, { defaults, overrides }) {
  let seriesIndex = 0;
  for (const [frame, field] of all.flatMap((one) => one.fields.map((its) => [one, its]))) {
    if (field.type !== "time") field.config = { ...structuredClone(defaults), ...field.config, links: [], custom: { drawStyle: "line", ...defaults.custom } };
    for (const { properties } of overrides.filter(({ matcher }) => data.getFieldMatcher(matcher)(field, frame, all))) {
      for (const { id, value } of properties) field.config.custom[id.replace("custom.", "")] = value;
    }
    field.config.thresholds?.steps.forEach((step) => (step.value ??= -Infinity));
    field.state = { seriesIndex: field.type === "number" ? seriesIndex++ : undefined };
    field.display = data.getDisplayProcessor({ field, theme, timeZone: "utc" });
  }
  return all;
}

function content({ type, options, fieldConfig }, series, timeRange, width, height) {
  if (type === "stat") {
    const values = data.getFieldDisplayValues({ data: series, fieldConfig, reduceOptions: options.reduceOptions, replaceVariables: (text) => text, theme });
    const tile = ({ display }, key) => h(ui.BigValue, { key, value: display, width: width / values.length - 2, height, theme, ...options });
    return h("div", { style: { display: "flex", gap: 2 } }, values.map(tile));
  }
  if (series.length === 0) return h("div", { style: { width, lineHeight: `${height}px`, textAlign: "center" } }, fieldConfig.defaults.noValue ?? "No data");
  if (type === "table") return h(ui.Table, { data: series[0], width, height });
  return h(ui.TimeSeries, { frames: series, timeRange, timeZone: "utc", width, height, legend: options.legend, options });
}

window.draw = async (panels, [from, to]) => {
  const ends = { from: data.dateTime(from * 1000), to: data.dateTime(to * 1000) };
  const drawn = panels.map(async (panel) => {
    const { x, y, w, h: lines } = panel.gridPos;
    const style = { position: "absolute", left: GAP + x * COLUMN, top: GAP + y * LINE };
    if (panel.type === "row") return h("h5", { key: panel.id, style }, panel.title);
    const raw = panel.targets.flatMap((target) => frames(target, target.result));
    const transformed = await new Promise((resolve) => data.transformDataFrame(panel.transformations ?? [], raw).subscribe(resolve));
    const series = configure(transformed, panel.fieldConfig);
    const chrome = { title: panel.title, width: w * COLUMN - GAP, height: lines * LINE - GAP };
    return h("div", { key: panel.id, style }, h(ui.PanelChrome, chrome, (width, height) => content(panel, series, { ...ends, raw: ends }, width, height)));
  });
  Object.assign(document.body.style, { background: theme.colors.background.canvas, color: theme.colors.text.primary, font: "14px Inter, sans-serif" });
  createRoot(document.body.appendChild(document.createElement("div"))).render(h(data.ThemeContext.Provider, { value: theme }, h(ui.GlobalStyles), await Promise.all(drawn)));
};
