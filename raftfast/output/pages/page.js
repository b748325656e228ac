"use strict";

// Tables: a button in each heading sorts by that column.

const UNITS = {
  ms: 0.001, s: 1, min: 60, h: 3600, days: 86400, "% of time": 26298,
  "a month": 1, "a day": 30.4, "an hour": 730, times: 100,
};
const AMOUNT =
  new RegExp(`(-?[\\d,]*\\.?\\d+(?:e[-+]\\d+)?)(?: (${Object.keys(UNITS).join("|")})\\b)?`);

/** Return a cell's first number, converted to a common unit, or Infinity if there is none. */
function amount(text) {
  if (text === "hardly any") return 0;
  const [, number, unit] = AMOUNT.exec(text) ?? [];
  return number ? Number(number.replaceAll(",", "")) * (UNITS[unit] ?? 1) : Infinity;
}

function sort(heading) {
  const rows = [...heading.closest("table").tBodies[0].rows];
  const column = heading.cellIndex;
  const sign = heading.ariaSort === "ascending" ? -1 : 1;
  const text = (row) => row.cells[column].textContent;
  const isNumber = heading.style.textAlign === "right";
  rows.sort((a, b) => sign * (isNumber
    ? amount(text(a)) - amount(text(b)) || 0
    : text(a).localeCompare(text(b), "en", { numeric: true })));
  for (const other of heading.parentNode.cells) other.ariaSort = null;
  heading.ariaSort = sign > 0 ? "ascending" : "descending";
  rows[0].parentNode.append(...rows);
}

for (const heading of document.querySelectorAll("th")) {
  if (!heading.textContent) continue;
  const button = document.createElement("button");
  button.append(...heading.childNodes);
  button.onclick = () => sort(heading);
  heading.append(button);
}

const CELL_MAX = 70; // A longer cell is a sentence, which may wrap.
const isNarrow = matchMedia("(max-width: 60rem)");
const fits = (box) => box.scrollWidth <= box.clientWidth;

/** Hide spare columns until the table fits, and return whether any were hidden. */
function hideSpareColumns(box) {
  const spare = [...box.querySelectorAll("[data-spare]")];
  spare.sort((a, b) => a.dataset.spare - b.dataset.spare);
  for (const heading of spare) {
    if (fits(box)) break;
    for (const row of box.querySelectorAll("tr")) row.cells[heading.cellIndex].hidden = true;
  }
  return spare.some((heading) => heading.hidden);
}

function stack(box) {
  const [headings, ...rows] = box.querySelectorAll("tr");
  for (const cell of rows.flatMap((row) => [...row.cells])) {
    cell.dataset.heading = headings.cells[cell.cellIndex].textContent;
  }
  box.classList.add("stacked");
}

function offerAllColumns(box) {
  const button = document.createElement("button");
  button.className = "more";
  button.textContent = "Show all columns";
  button.onclick = () => {
    box.classList.add("whole");
    fitTables();
  };
  box.append(button);
}

/** Try to give each row one line, and return whether that has worked. */
function fitOnOneLine(box) {
  const cells = [...box.querySelectorAll("td")];
  if (isNarrow.matches || cells.some((cell) => cell.textContent.length > CELL_MAX)) return false;
  for (const step of ["unbroken", "wide", "compact"]) {
    box.classList.add(step);
    if (fits(box)) return true;
  }
  box.classList.remove("unbroken", "wide", "compact");
  return false;
}

function fitTables() {
  for (const box of document.querySelectorAll(".table")) {
    box.classList.remove("unbroken", "wide", "compact", "stacked");
    box.querySelector(".more")?.remove();
    for (const cell of box.querySelectorAll("[hidden]")) cell.hidden = false;
    if (fitOnOneLine(box) || fits(box)) continue;
    box.classList.add("wide", "compact");
    if (!box.classList.contains("whole") && hideSpareColumns(box)) offerAllColumns(box);
    if (!fits(box) && isNarrow.matches) stack(box);
  }
}

fitTables();
addEventListener("resize", fitTables);
addEventListener("toggle", fitTables, true); // A folded table has no width.

// The plot: show the values of the point selected with the mouse or the arrow keys.

const picture = document.getElementById("picture");

if (picture) {
  const series = JSON.parse(document.getElementById("values").textContent);
  const box = picture.parentNode;
  const [mark, tooltip] = [picture.querySelector("i"), document.querySelector("output")];
  const steps = document.getElementById("steps");
  let chosen = null; // The index of a series, and the index of a point within it.

  function show([line, point]) {
    const [x, y, text, table] = series[line][point];
    const { clientWidth: width, clientHeight: height } = picture;
    mark.hidden = tooltip.hidden = false;
    mark.style.left = `${100 * x}%`;
    mark.style.top = `${100 * y}%`;
    tooltip.textContent = text;
    const left = Math.min(x * width + 12, width - tooltip.offsetWidth);
    tooltip.style.left = `${Math.max(left, 0)}px`;
    const below = y * height + 12;
    tooltip.style.top =
      `${below + tooltip.offsetHeight < height ? below : below - 24 - tooltip.offsetHeight}px`;
    if (steps) fill(steps.querySelector("table"), table);
  }

  function choose(found) {
    chosen = found;
    show(chosen);
  }

  /** Move the selection along its series by the given number of points. */
  function step(by) {
    const [line, point] = chosen ?? [0, -Math.sign(by)];
    choose([line, Math.max(0, Math.min(series[line].length - 1, point + by))]);
  }

  /** Hide the tooltip or, if the reader is stepping through events, show the current event. */
  function leave() {
    if (steps && chosen) show(chosen);
    else mark.hidden = tooltip.hidden = true;
  }

  /** Return the nearest point in the given series, and its distance in pixels. */
  function nearest(lines, x, y) {
    const { clientWidth: width, clientHeight: height } = picture;
    let best = [null, Infinity];
    for (const line of lines) {
      series[line].forEach((point, i) => {
        const distance = Math.hypot((point[0] - x) * width, (point[1] - y) * height);
        if (distance < best[1]) best = [[line, i], distance];
      });
    }
    return best;
  }

  function under(event) {
    const edge = picture.getBoundingClientRect();
    const x = (event.clientX - edge.left) / edge.width;
    const [found, distance] = nearest(series.keys(), x, (event.clientY - edge.top) / edge.height);
    return distance < 40 ? found : null;
  }

  picture.onpointermove = (event) => {
    const found = under(event);
    if (found) show(found);
    else leave();
  };
  picture.onclick = (event) => {
    const found = under(event);
    if (found) choose(found);
  };
  picture.onpointerleave = box.onblur = leave;

  box.onkeydown = (event) => {
    const by = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    const other = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!series.length || !(by || other)) return;
    event.preventDefault();
    if (by || !chosen) return step(by ?? 1);
    const [x, y] = series[chosen[0]][chosen[1]];
    choose(nearest([(chosen[0] + other + series.length) % series.length], x, y)[0]);
  };

  if (steps) {
    const [back, next] = steps.querySelectorAll("button");
    back.onclick = () => step(-1);
    next.onclick = () => step(1);
    step(1);
  }
}

function fill(table, rows) {
  table.replaceChildren(...rows.map((cells, i) => {
    const row = document.createElement("tr");
    row.append(...cells.map((text) => {
      const cell = document.createElement(i ? "td" : "th");
      cell.textContent = text;
      return cell;
    }));
    return row;
  }));
}
