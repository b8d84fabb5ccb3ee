package main

// pair returns a match of a subject and a reference, with one task.
func pair(name string, subject, reference contender, one func(settings) task, figures ...figure) match {
	return match{
		name:       name,
		contenders: []contender{subject, reference},
		tasks:      func(s settings) []task { return []task{one(s)} },
		figures:    figures,
	}
}

// against returns a pair with another reference.
func (m match) against(reference contender) match {
	m.contenders = []contender{m.contenders[0], reference}
	return m
}

// over returns m with an emulated link, of which each contender gets its own.
func (m match) over(l link) match {
	m.link = l
	return m
}

// with returns a pair with a changed task.
func (m match) with(change func(*task)) match {
	usual := m.tasks
	m.tasks = func(s settings) []task {
		tasks := usual(s)
		change(&tasks[0])
		return tasks
	}
	return m
}

// sides returns the samples of a pair for a task.
func (m match) sides(task int) (subject, reference series) {
	return seriesOf(m.results, m.contenders[0].name, task), seriesOf(m.results, m.contenders[1].name, task)
}

// versus returns a section with one table, which has a line for each figure of each pair.
func versus(name, title string, pairs []match) section {
	return matchSection(name, pairs, func(_ settings, finished []match) []table {
		t := table{title: title, columns: []string{name, "figure", "mpreg", pairs[0].contenders[1].name, "ratio"}}
		for _, m := range inEachBuild(finished) {
			subject, reference := m.sides(0)
			label := m.name
			for _, f := range m.figures {
				t.add(label, f.name, subject.format(f.of), reference.format(f.of), subject.to(reference, f.of))
				label = ""
			}
		}
		return []table{t}
	})
}
