package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
)

// A fault drops one statement, check or clause.
type fault struct {
	id           int
	file         string // relative to the module, with slashes
	line, column int
	kind         string
	text         string // what it drops

	outcome outcome
	test    *test // the one that caught it
}

// A guard is the text around the code that a fault drops. %d stands for the number of the fault.
//
// The code stays in the program, so its variables, imports and labels are still used. A guard adds no line, so positions in
// stack traces stay true. A condition is evaluated before the switch, so that a test reaches the fault only if it changes the value.
type guard struct{ before, after string }

var (
	skipped     = guard{"if _fault.State(%d) == _fault.Off { ", " }"}
	alwaysFalse = guard{"((", ") && _fault.State(%d) == _fault.Off)"}
	alwaysTrue  = guard{"((", ") || _fault.State(%d) == _fault.On)"}
)

// A rewriter compiles faults into one file.
type rewriter struct {
	source     source
	text       []byte
	positions  *token.File
	faults     []*fault // including those of earlier files
	insertions []insertion
}

type insertion struct {
	offset int
	order  int // among those at one offset
	text   string
}

// rewrite appends the faults of a file to those of earlier files, and returns its text with their guards. That is nil if the
// file has no faults. switchPath is the import path of package faultswitch.
func rewrite(s source, text []byte, switchPath string, earlier []*fault) (_ []byte, faults []*fault, _ error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, s.name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	r := &rewriter{source: s, text: text, positions: files.File(file.Pos()), faults: earlier}
	if !ast.IsGenerated(file) {
		ast.Inspect(file, r.visit)
	}
	if len(r.insertions) == 0 {
		return nil, earlier, nil
	}
	r.insert(file.Name.End(), 0, fmt.Sprintf("; import _fault %q", switchPath))
	return r.result(), r.faults, nil
}

func (r *rewriter) visit(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.GenDecl:
		return n.Tok != token.CONST
	case *ast.ArrayType: // its length is a constant
		return false
	case *ast.BlockStmt:
		r.dropStatements(n.List)
	case *ast.CaseClause:
		r.dropStatements(n.Body)
	case *ast.CommClause:
		r.dropStatements(n.Body)
	case *ast.IfStmt:
		r.dropCheck(n.Cond)
		r.dropExit(n)
	case *ast.SwitchStmt:
		r.dropCases(n)
	case *ast.BinaryExpr:
		r.dropClause(n.X, n.Op)
		r.dropClause(n.Y, n.Op)
	}
	return true
}

func (r *rewriter) dropStatements(list []ast.Stmt) {
	for _, s := range list {
		for labeled, ok := s.(*ast.LabeledStmt); ok; labeled, ok = s.(*ast.LabeledStmt) {
			s = labeled.Stmt // a goto cannot jump into the guard
		}
		if isRemovable(s) {
			r.add(s, "statement", skipped)
		}
	}
}

// dropExit drops the return, break, continue or panic that ends the body of an if. Elsewhere, or with an else, the function
// might no longer compile. If the body has nothing else, dropping the check is the same fault.
func (r *rewriter) dropExit(s *ast.IfStmt) {
	if body := s.Body.List; s.Else == nil && len(body) > 1 && isExit(body[len(body)-1]) {
		r.add(body[len(body)-1], "statement", skipped)
	}
}

func (r *rewriter) dropCases(s *ast.SwitchStmt) {
	for _, statement := range s.Body.List {
		if clause, ok := statement.(*ast.CaseClause); ok && s.Tag == nil {
			for _, condition := range clause.List {
				r.dropCheck(condition)
			}
		}
	}
}

// dropCheck leaves an || to dropClause: a test that notices the loss of one alternative notices the loss of all.
func (r *rewriter) dropCheck(condition ast.Expr) {
	if !isOperation(condition, token.LOR) {
		r.add(condition, "check", alwaysFalse)
	}
}

func (r *rewriter) dropClause(operand ast.Expr, op token.Token) {
	switch {
	case isOperation(operand, op): // its own operands are the clauses
	case op == token.LAND:
		r.add(operand, "clause", alwaysTrue)
	case op == token.LOR:
		r.add(operand, "clause", alwaysFalse)
	}
}

// add guards a node if any of its lines is selected.
func (r *rewriter) add(n ast.Node, kind string, g guard) {
	start, end := r.positions.PositionFor(n.Pos(), false), r.positions.PositionFor(n.End(), false)
	if !r.source.selects(start.Line, end.Line) {
		return
	}
	id := len(r.faults) + 1
	text := strings.Join(strings.Fields(string(r.text[start.Offset:end.Offset])), " ")
	r.faults = append(r.faults, &fault{
		id: id, file: r.source.name, line: start.Line, column: start.Column, kind: kind,
		text: strings.TrimSpace(fmt.Sprintf("%.120s", text)),
	})
	// A node gets its number before the nodes within it, so this order nests their guards.
	number := strings.NewReplacer("%d", strconv.Itoa(id))
	r.insert(n.Pos(), id, number.Replace(g.before))
	r.insert(n.End(), -id, number.Replace(g.after))
}

func (r *rewriter) insert(at token.Pos, order int, text string) {
	r.insertions = append(r.insertions, insertion{r.positions.Offset(at), order, text})
}

func (r *rewriter) result() (text []byte) {
	slices.SortFunc(r.insertions, func(a, b insertion) int { return cmp.Or(a.offset-b.offset, a.order-b.order) })
	copied := 0
	for _, in := range r.insertions {
		text = append(append(text, r.text[copied:in.offset]...), in.text...)
		copied = in.offset
	}
	return append(text, r.text[copied:]...)
}

func isOperation(e ast.Expr, op token.Token) bool {
	binary, ok := ast.Unparen(e).(*ast.BinaryExpr)
	return ok && binary.Op == op
}

// isRemovable reports whether s has an effect, and the code around it compiles without it.
func isRemovable(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.IncDecStmt, *ast.SendStmt, *ast.GoStmt:
		return true
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	case *ast.DeferStmt:
		return !isLocking(s.Call)
	case *ast.ExprStmt:
		return !isExit(s) && !isLocking(s.X)
	}
	return false
}

func isExit(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		return true
	case *ast.ExprStmt:
		name, ok := callee(s.X).(*ast.Ident)
		return ok && name.Name == "panic"
	}
	return false
}

// isLocking reports whether e takes or releases a lock. Dropping half of such a pair crashes or hangs any test, which says
// nothing about the test.
func isLocking(e ast.Expr) bool {
	method, ok := callee(e).(*ast.SelectorExpr)
	return ok && slices.Contains([]string{"Lock", "Unlock", "RLock", "RUnlock"}, method.Sel.Name)
}

// callee returns the function that e calls, or nil.
func callee(e ast.Expr) ast.Expr {
	if call, ok := ast.Unparen(e).(*ast.CallExpr); ok {
		return ast.Unparen(call.Fun)
	}
	return nil
}
